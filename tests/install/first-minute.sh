# shellcheck shell=bash
# The contents of the packages, and the README's first screen.

test_contents() {
  local file listing
  as_root 'sha256sum --check SHA256SUMS'
  for listing in "$(tar -tf build/package/*.tar.gz)" "$(dpkg-deb -c build/package/*.deb)"; do
    for file in bin/weir man1/weir{,-run}.1.gz completions/{weir,_weir} weir.fish etc/weir/weir.yaml system/weir.service \
      lib/weir/{plugins/vrl.wasm,weir-flink.jar} docs/errors/README.md html/index.html LICENSE licenses/{host.txt,sinks.txt,vrl.txt,rust-std.html}; do
      grep -q "$file$" <<< "$listing" || die "a package lacks $file"
    done
  done
  [ -z "$(find build/package/tree -empty)" ]
  [[ $(readelf -S build/package/tree/bin/weir) != *.symtab* ]]
  credits host.txt -p weir
  credits sinks.txt --manifest-path plugins/Cargo.toml --target wasm32-wasip2
  credits vrl.txt --manifest-path plugins/vrl/Cargo.toml --target wasm32-wasip2
}

# Fails unless a file of licences names every linked crate.
credits() { # FILE CARGO_FLAGS...
  cargo tree "${@:2}" --edges normal,no-proc-macro --prefix none | while read -r crate version _; do
    [ -z "$crate" ] || grep -qxF "  $crate ${version#v}" "build/package/tree/share/doc/weir/licenses/$1" || die "$1 lacks $crate"
  done
}

test_oldest_system() {
  local binary=build/package/tree/bin/weir promised needed libraries
  promised=$(grep -om 1 'glibc [0-9.]*[0-9]' docs/start/install.md)
  needed=$(readelf -V $binary | grep -o 'GLIBC_[0-9.]*' | sort -V | tail -n 1)
  printf '%s\n' "${needed#*_}" "${promised#* }" | sort -VC || die "the binary needs $needed, and the manual promises $promised"
  libraries=$(readelf -d $binary | grep NEEDED)
  ! grep -Ev '\[(libc|libm|libgcc_s|ld-linux.*)\.so' <<< "$libraries" || die "the binary needs a library that a minimal system lacks"
}

# Runs the first example of install.md in an empty folder, kills its `weir run`, and runs the rest again.
first_minute() { # NAME
  local example folder=/srv/$1 out=$system/srv/$1/out first
  example=$(commands docs/start/install.md 'weir init')
  as_root "install -d -o nobody $folder"
  as_nobody "$folder" "echo \$\$ > pid; ${example/weir run/exec weir run}" > "$work/first.log" 2>&1 &
  first=$!
  eventually compgen -G "$out/*.jsonl" > /dev/null
  as_nobody "$folder" "kill -9 $(cat "$system$folder/pid")"
  if wait $first || holds "$out" 99999; then die "the kill came too late"; fi
  as_nobody "$folder" "$(grep -v 'weir init' <<< "$example")" > "$work/second.log"
  grep -q '"customer"' "$work/second.log"
  holds "$out" 99999
}

# Runs a filter without a plugin folder, so the host must find the installed vrl.wasm.
filters() { # NAME
  local folder=/srv/$1-filter
  as_root "install -d -o nobody $folder $folder/in $folder/out"
  install -m 644 tests/install/filter.yaml "$system$folder"
  feed "$system$folder" 0 99
  as_nobody "$folder" 'XDG_CACHE_HOME=/tmp/filter-cache weir run filter.yaml'
  holds "$system$folder/out" 9
}

test_package() {
  as_root "$(commands docs/start/install.md 'apt install')"
  first_minute package
  filters package
  as_root 'dpkg --purge weir'
}

test_tarball() {
  as_root "$(commands docs/reference/packages.md 'tar -')"
  first_minute tarball
  filters tarball
  rm -r "$system"/usr/local/{bin,lib}/weir
}

# Installs with cargo alone. The shared target folder spares it the dependencies.
cargo_installs() { # NAME COMMANDS
  env -u WEIR_PLUGIN_TARGET_DIR CARGO_INSTALL_ROOT="$work/$1" bash -ec "$2"
  install "$work/$1/bin/weir" "$system/usr/local/bin"
  first_minute "$1"
  rm "$system/usr/local/bin/weir"
}

test_cargo_path() { cargo_installs path "$(commands README.md '--path' | grep -o '^cargo[^#]*')"; }

# Installs a commit of the checkout's files as they are now. Cargo would take the objects of this checkout for that commit's, and compile nothing.
# So the test removes the build script's output.
test_cargo_git() {
  rm -rf "$cache/weir.git" "$CARGO_TARGET_DIR"/release/build/weir
  git init --quiet --bare "$cache/weir.git"
  git ls-files -z --cached --others --exclude-standard |
    git --git-dir "$cache/weir.git" --work-tree . update-index -z --add --remove --stdin
  git --git-dir "$cache/weir.git" --work-tree . -c user.name=test -c user.email= -c commit.gpgsign=false commit --quiet --message "Test"
  cargo_installs git "cd $work; WEIR_REPOSITORY=file://$cache/weir.git; $(commands docs/start/install.md '--git' | grep '^cargo')"
  compgen -G "$CARGO_TARGET_DIR/release/build/weir/*/out/target/wasm32-wasip2/release/file.wasm"
}

# The build script, with a compiler whose sysroot is empty.
test_missing_target() {
  # The script names two dependencies, but uses nothing of them. So an empty library stands for both.
  rustc --crate-type lib --crate-name empty --out-dir "$work" - < /dev/null
  rustc --edition 2024 --extern={anyhow,indexmap}="$work/libempty.rlib" host/runtime/build.rs -o "$work/build-script"
  printf '#!/bin/sh\nexec rustc --sysroot %s "$@"\n' "$work" > "$work/rustc"
  chmod +x "$work/rustc"
  OUT_DIR="$work" PROFILE=release CARGO=cargo RUSTC="$work/rustc" "$work/build-script" | grep error= > "$work/errors"
  [ "$(wc -l < "$work/errors")" = 1 ]
  grep -q 'rustup target add wasm32-wasip2' "$work/errors"
}
