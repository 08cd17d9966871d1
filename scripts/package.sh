#!/usr/bin/env bash
# Packs build/weir, the VRL plugin and the Flink connector into a tarball and a Debian package, with checksums, in build/package.
set -euo pipefail
. "$(dirname "$0")/common.sh"

# Builds a tool once. Full optimisation would take far longer than it saves.
tool() { # CRATE@VERSION FLAGS...
  local folder=$cache/tools/$1
  [ -d "$folder/bin" ] || env -u CARGO_TARGET_DIR CARGO_PROFILE_DEV_DEBUG=0 cargo install --locked --debug --root "$folder" "$@"
  PATH=$folder/bin:$PATH
}

licenses() { # CONFIG FLAGS...
  cargo-about generate --frozen --fail --config "$@" packaging/licenses.hbs
}

cd "$root"
umask 022
debian_packages dpkg-dev xz-utils
tool cargo-deb@3.8.0 --no-default-features
tool cargo-about@0.9.3 --features cli --config profile.dev.debug-assertions=false \
  --config=profile.dev.package.{spdx,regex,regex-automata,aho-corasick,memchr,unicode-normalization}.opt-level=2

out=build/package
tree=$out/tree
doc=$tree/share/doc/weir
rm -rf "$out"
install -D --strip build/weir "$tree/bin/weir"
install -Dm 644 -t "$tree/lib/weir/plugins" build/steps/vrl.wasm
install -Dm 644 -t "$tree/lib/weir" build/weir-flink.jar
install -Dm 644 -t "$tree/etc/weir" packaging/weir.yaml
install -Dm 644 -t "$tree/lib/systemd/system" packaging/weir.service
install -Dm 644 -t "$doc/packaging" packaging/kubernetes.yaml
install -Dm 644 packaging/licenses.txt "$doc/licenses/README"

mkdir -p "$tree"/share/{man/man1,bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
build/weir man-pages "$tree/share/man/man1"
gzip -9n "$tree"/share/man/man1/*
build/weir completions bash > "$tree/share/bash-completion/completions/weir"
build/weir completions zsh > "$tree/share/zsh/vendor-completions/_weir"
build/weir completions fish > "$tree/share/fish/vendor_completions.d/weir.fish"
cp -rL --parents ./*.md LICENSE docs wit {plugins,plugins/*,sdk/{c,go,python,rust,typescript},examples,guest-examples,guest-examples/*,tests,tests/*}/README.md examples/*/*.{yaml,csv,jsonl,sql} "$doc"
cp -r build/docs/site "$doc/html"

# cargo-about reads the manifests of crates for other systems, too.
cargo fetch --locked --quiet
cargo fetch --locked --quiet --manifest-path plugins/Cargo.toml
cargo fetch --locked --quiet --manifest-path plugins/vrl/Cargo.toml
licenses packaging/about.toml --manifest-path host/runtime/Cargo.toml --target "$(rustc --print host-tuple)" > "$doc/licenses/host.txt"
licenses packaging/about.toml --manifest-path plugins/Cargo.toml --workspace --target wasm32-wasip2 > "$doc/licenses/sinks.txt"
# vrl.wasm links no crate's C library, so read only each crate's top folder. That saves a minute.
{ echo 'max-depth = 1'; cat packaging/about.toml; } > build/steps/about.toml
licenses build/steps/about.toml --manifest-path plugins/vrl/Cargo.toml --workspace --target wasm32-wasip2 > "$doc/licenses/vrl.txt"
cp "$(rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html" "$doc/licenses/rust-std.html"

name=$(build/weir --version | tr ' ' -)-$(uname -m)-linux
tar -C "$out" --sort=name --owner=0 --group=0 --transform "s/^tree/$name/" -czf "$out/$name.tar.gz" tree
cargo-deb -p weir --no-build --no-strip --compress-system --output "$out/"
(cd "$out" && sha256sum -- *.tar.gz *.deb | tee SHA256SUMS)
