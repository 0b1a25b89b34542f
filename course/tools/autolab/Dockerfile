# The Docker image in which Autolab grades submissions. It contains a prebuilt grader, and a build
# cache for all code that students do not write.
#
# Put this file in a directory together with autograde.tar and autograde-Makefile, which are both in
# lab3-assessment.tar. Then run this command in that directory:
#
#   docker build -t lab3 .

FROM debian:bookworm-slim

RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates curl gcc git libc6-dev make procps \
 && rm -rf /var/lib/apt/lists/*

# Install Rust for all users. The symlinks point to the real cargo and rustc, because rustup's
# proxies look for the toolchain in the user's home directory, where a job's user has none.
RUN export RUSTUP_HOME=/opt/rustup CARGO_HOME=/opt/cargo \
 && curl -sSf -o /tmp/rustup-init \
      "https://static.rust-lang.org/rustup/dist/$(uname -m)-unknown-linux-gnu/rustup-init" \
 && chmod 755 /tmp/rustup-init \
 && /tmp/rustup-init -y --quiet --profile minimal --no-modify-path \
 && bin="$(/opt/cargo/bin/rustc --print sysroot)/bin" \
 && ln -s "$bin/cargo" "$bin/rustc" /usr/local/bin \
 && rm /tmp/rustup-init

# Tango, Autolab's job runner, starts each job through autodriver. Install it, and create the users
# and directories that it needs.
WORKDIR /home
RUN useradd autolab \
 && useradd autograde \
 && mkdir -p autolab autograde output \
 && chown autolab:autolab autolab output \
 && chown autograde:autograde autograde \
 && git clone --quiet --depth 1 https://github.com/autolab/Tango.git /tmp/tango \
 && gcc -o /usr/bin/autodriver /tmp/tango/autodriver/autodriver.c \
 && chmod u+s /usr/bin/autodriver \
 && rm -rf /tmp/tango

# Build the grader and its cache.
COPY autograde.tar autograde-Makefile /tmp/lab3/
RUN cd /tmp/lab3 && make -f autograde-Makefile image && rm -rf /tmp/lab3
