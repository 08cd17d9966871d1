#!/usr/bin/env bash
# Completes the downloads of a release: adds one container image for all processors that have a tarball, and the checksums
# of all files. The image for another processor needs qemu-user-static.
#
#   downloads.sh FOLDER VERSION   FOLDER has the tarball and the Debian package of `make package` for each processor
set -euo pipefail
. "$(dirname "$0")/common.sh"

[ $# = 2 ] || die "usage: downloads.sh FOLDER VERSION"
cd "$1"
version=$2
debian_packages buildah
work=$(mktemp -d)
# A store of its own leaves the user's images alone.
buildah=(buildah --root "$work/store" --runroot "$work/run" --storage-driver vfs)
trap '"${buildah[@]}" unshare rm -rf "$work"' EXIT

for tarball in "weir-$version"-*-linux.tar.gz; do
  [ -e "$tarball" ] || die "$1 has no tarball of version $version"
  case $tarball in
    *-x86_64-*) platform=linux/amd64 ;;
    *-aarch64-*) platform=linux/arm64 ;;
    *) die "the image has no platform for $tarball" ;;
  esac
  tar -xzf "$tarball" -C "$work"
  "${buildah[@]}" build --platform $platform --manifest weir --file "$root/Containerfile" "$work/${tarball%.tar.gz}"
done
rm -f "weir-$version-image.tar"
"${buildah[@]}" manifest push --all weir "oci-archive:weir-$version-image.tar:weir:$version"
sha256sum -- *.tar.gz *.deb *.tar | tee SHA256SUMS
