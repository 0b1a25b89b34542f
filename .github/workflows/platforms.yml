# Runs the manual's commands on each platform. It starts only by hand, because a private repository
# pays for its minutes. It uploads and caches nothing, because the builds contain the solution.
name: Platforms
on: workflow_dispatch
permissions:
  contents: read

jobs:
  lab:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-latest, windows-latest]
        rust: [stable]
        include:
          - os: ubuntu-24.04
            rust: beta
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    env:
      RUSTUP_TOOLCHAIN: ${{ matrix.rust }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install Rust
        run: rustup toolchain install ${{ matrix.rust }} --profile minimal --no-self-update

      - name: Run the fifteen tests
        if: runner.os != 'Windows'
        run: make lab3a
      - name: Pack a submission
        if: runner.os != 'Windows'
        run: make handin

      - name: Run the fifteen tests in PowerShell
        if: runner.os == 'Windows'
        run: cargo test -p kvraft 3a
      - name: Pack a submission in PowerShell
        if: runner.os == 'Windows'
        run: cargo run -p handin

      - name: Report a planted hang
        shell: bash
        run: |
          rm -r raft/src/raft
          cp -r course/right/model/* .
          git apply course/maintainers/checks/platforms/bugs.diff
          if BUG=wait-under-lock cargo test -p kvraft test_basic_3a 2>&1 | tee hang.log; then
            echo "The test passed, although its handler hangs."
            exit 1
          fi
          grep 'has been stuck for 10 s' hang.log
          # Windows shows no source lines for a hang.
          [ "$RUNNER_OS" = Windows ] || grep 'kvraft/src/server\.rs:[0-9]' hang.log
