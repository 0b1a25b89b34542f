# The Docker image in which Autolab grades submissions. It contains a prebuilt grader, and a build
# cache for all code that students do not write.
#
# Put this file in a directory together with autograde.tar and autograde-Makefile, which are both in
# lab3-assessment.tar. Then run this command in that directory:
#
#   docker build -t lab3 .

FROM debian:bookworm-slim

RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates curl gcc libc6-dev make procps \
 && rm -rf /var/lib/apt/lists/*

# Install the Rust version that the assessment records, for all users. The symlinks point to the
# real cargo and rustc, because rustup's proxies look for the toolchain in the user's home
# directory, where a job's user has none.
COPY autograde-Makefile /tmp/lab3/
RUN export RUSTUP_HOME=/opt/rustup CARGO_HOME=/opt/cargo \
 && version="$(sed -n 's/^RUST_VERSION = //p' /tmp/lab3/autograde-Makefile)" \
 && curl -sSf -o /tmp/rustup-init \
      "https://static.rust-lang.org/rustup/dist/$(uname -m)-unknown-linux-gnu/rustup-init" \
 && chmod 755 /tmp/rustup-init \
 && /tmp/rustup-init -y --quiet --profile minimal --no-modify-path \
      --default-toolchain "$version" \
 && bin="$(/opt/cargo/bin/rustc --print sysroot)/bin" \
 && ln -s "$bin/cargo" "$bin/rustc" /usr/local/bin \
 && rm /tmp/rustup-init

# Tango, Autolab's job runner, starts each job through autodriver. Install it, and create the users
# and directories that it needs. The commit is from September 2024.
WORKDIR /home
RUN commit=92ae12fd1ac6f5286c958d61b960e3601daef04a \
 && useradd autolab \
 && useradd autograde \
 && mkdir -p autolab autograde output \
 && chown autolab:autolab autolab output \
 && chown autograde:autograde autograde \
 && curl -sSf -o /tmp/autodriver.c \
      "https://raw.githubusercontent.com/autolab/Tango/$commit/autodriver/autodriver.c" \
 && gcc -o /usr/bin/autodriver /tmp/autodriver.c \
 && chmod u+s /usr/bin/autodriver \
 && rm /tmp/autodriver.c

# Build the grader and its cache.
COPY autograde.tar /tmp/lab3/
RUN cd /tmp/lab3 && make -f autograde-Makefile image && rm -rf /tmp/lab3
