#!/usr/bin/env bash
# Installs the grader's prerequisites and builds the grader. Gradescope runs this once, as root,
# when it builds the autograder's image.
#
# These variables exist for testing the script. Gradescope does not set them.
#   AUTOGRADER  Gradescope's directory. The zip is unpacked in its subdirectory `source`.
#   READY       The directory in which to install the grader and its build cache.
set -euo pipefail
autograder=${AUTOGRADER:-/autograder}
ready=${READY:-/opt/lab3}

if ! command -v make >/dev/null || ! command -v cc >/dev/null || ! command -v curl >/dev/null; then
  apt-get update
  DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
    ca-certificates curl gcc libc6-dev make procps
fi
version=$(sed -n 's/^RUST_VERSION = //p' "$autograder/source/autograde-Makefile")
if [[ $(rustc --version 2>/dev/null) != "rustc $version "* ]]; then
  export RUSTUP_HOME=/opt/rustup CARGO_HOME=/opt/cargo
  curl -sSf -o /tmp/rustup-init \
    "https://static.rust-lang.org/rustup/dist/$(uname -m)-unknown-linux-gnu/rustup-init"
  chmod 755 /tmp/rustup-init
  /tmp/rustup-init -y --quiet --profile minimal --no-modify-path --default-toolchain "$version"
  rm /tmp/rustup-init
  # Link to the real cargo and rustc, because rustup's proxies depend on the user's home directory.
  bin=$(/opt/cargo/bin/rustc --print sysroot)/bin
  ln -sf "$bin/cargo" "$bin/rustc" /usr/local/bin
  hash -r
  if [[ $(rustc --version) != "rustc $version "* ]]; then
    echo "setup.sh: $(command -v rustc) hides Rust $version. Use a base image without Rust." >&2
    exit 1
  fi
fi
cd "$autograder/source"
make -f autograde-Makefile image READY="$ready"
