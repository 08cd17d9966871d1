#!/bin/sh
# run-tests.sh TESTS FLAGS SOURCES LIBRARIES: builds each test with $CC, and runs it. Each argument
# is a list of words. A test of several files joins them with `+`. Sources in C++ take $CXX and $CXXFLAGS.
# shellcheck disable=SC2046,SC2086 # The lists are split into words on purpose.
set -eu
if ! $CC --version >/dev/null 2>&1; then
    echo "Native tests need a C compiler. On Debian: apt-get install gcc libc6-dev" >&2
    exit 1
fi
if [ -z "$1" ]; then
    echo "There are no tests. A test is a file NAME_test.c with a function main." >&2
    exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

# Some compilers lack the sanitizers, and some containers forbid what they need.
echo 'int main(void) { return 0; }' >"$work/probe.c"
for sanitizers in -fsanitize=address,undefined -fsanitize=undefined ''; do
    if $CC $sanitizers "$work/probe.c" -o "$work/probe" 2>/dev/null && "$work/probe" 2>/dev/null; then break; fi
done
checks="-g -pthread $sanitizers ${sanitizers:+-fno-sanitize-recover=all}"
flags="$checks $2"

count=0 runtime=
for source in $3; do
    count=$((count + 1))
    case $source in
        *.cpp | *.cc)
            $CXX $checks $CXXFLAGS -c "$source" -o "$work/$count.o"
            runtime=-lstdc++
            ;;
        *) $CC $flags -c "$source" -o "$work/$count.o" ;;
    esac
done
for test in $1; do
    $CC $flags $(echo "$test" | tr + ' ') "$work"/*.o $4 $runtime -o "$work/test"
    "$work/test"
    echo "passed ${test%%+*} (${sanitizers:-no sanitizers})"
done
