#!/usr/bin/env bash
# Builds and checks connectors/flink with Maven. Installs Java and Maven if they are missing.
#
#   scripts/flink-connector.sh build BINARY    makes build/weir-flink.jar, with that `weir` inside
#   scripts/flink-connector.sh test [FLAG...]  runs the tests for CI, after a build. The flags go to Maven: -Dtest=SqlTest
#   scripts/flink-connector.sh doris           loads into the Doris emulator with Doris's own connector, on Flink 1.20
#   scripts/flink-connector.sh soak [FLAG...]  runs all tests, on Flink 2 and then on Flink 1.20
#   scripts/flink-connector.sh lint            checks the format, and compiles with Error Prone
#   scripts/flink-connector.sh format          formats the code
set -euo pipefail
. "$(dirname "$0")/common.sh"

bundle=$root/build/flink/bundle

maven() { # ARG...
  tools java maven
  local version
  version=$(sed -n 's/^version = "\(.*\)"/\1/p' "$root/Cargo.toml" | head -n 1)
  (cd "$root/connectors/flink" && mvn --batch-mode --no-transfer-progress "-Drevision=$version" "$@")
}

build() { # BINARY
  local jar=$root/build/weir-flink.jar source
  source=$(cksum < "$1")
  if [ "$source" != "$(cat "$bundle.source" 2>/dev/null)" ]; then
    install -D --strip "$1" "$bundle/weir"
    printf 'platform=%s\nsha256=%s\n' "$(uname -sm)" "$(sha256sum < "$bundle/weir" | cut -d ' ' -f 1)" > "$bundle/weir.properties"
    echo "$source" > "$bundle.source"
  fi
  stale "$jar" "$bundle" "$root/connectors/flink/"{pom.xml,src/main} || return 0
  maven package -Dmaven.test.skip
  cp "$root/build/flink/maven/weir-flink.jar" "$jar.partial"
  mv "$jar.partial" "$jar"
}

tests() { # FLAG...
  [ -e "$bundle/weir" ] || die "the tests need a build first: make flink"
  maven test "-Dweir.root=$root" "-Dweir.compiled=$cache/compiled" "-Dweir.emulator=$objects/debug/doris-emulator" "$@"
}

case ${1:-} in
  build) build "${2:?name the binary}" ;;
  test) tests "${@:2}" ;;
  doris) tests -Pflink-1.20 -Dgroups=flink-1 ;;
  soak)
    tests -Psoak "${@:2}"
    tests -Psoak,flink-1.20 "${@:2}"
    ;;
  lint) maven -Plint spotless:check test-compile ;;
  format) maven --quiet spotless:apply ;;
  *) die "say 'build', 'test', 'doris', 'soak', 'lint' or 'format'" ;;
esac
