#!/usr/bin/env bash
# Builds `weir` for arm64 without optimisation, and writes the script `weir-arm64` beside the tests' other binaries. That
# script runs the build under qemu-user. Installs the cross compiler, qemu and Rust's standard library if they are missing.
#
#   arm64.sh PLUGIN...   also compiles these plugins into the host's cache, which takes minutes under qemu
set -euo pipefail
. "$(dirname "$0")/common.sh"

target=aarch64-unknown-linux-gnu
wrapper=$objects/debug/weir-arm64

debian_packages gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user
rustup target list --installed | grep -qx $target || rustup target add $target
cd "$root"
# The first job needs only the file sink to be built in.
CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc WEIR_BUILT_IN_SINKS=file \
  cargo build --locked --target $target -p weir --bin weir
printf '#!/usr/bin/env bash\nexec qemu-aarch64 -L /usr/aarch64-linux-gnu %q "$@"\n' "$objects/$target/debug/weir" > "$wrapper"
chmod +x "$wrapper"
for plugin; do "$wrapper" plugins inspect "$plugin" > /dev/null; done
