# shellcheck shell=bash disable=SC2154
# `course/judge draw FOLDER/NAME TEST FILE.png [SCRIPT]` takes a screenshot of a failure report.
#
# These commands regenerate the images in the manual:
#
#   course/judge draw mutants/deposed-leader-reads test_one_partition_no_progress_in_minority_3a \
#     docs/failure.png
#   course/judge draw mutants/conflicting-entries-kept test_figure8_unreliable_2c \
#     docs/reading-failures.png course/tools/page/labels.js

# take_screenshot HTML_FILE PNG_FILE: renders the page, and reduces the image to 64 colors.
take_screenshot() {
  local page=$1
  local image=$2
  local options=(
    --headless --disable-gpu --hide-scrollbars --virtual-time-budget=2000 "--window-size=1280,800"
    --disable-quic --no-first-run --disable-background-networking --disable-component-update
    --disable-sync --user-data-dir="$work/copy/chromium"
  )
  if [ "$(id -u)" = 0 ]; then
    # Chromium's sandbox does not work for root.
    options+=(--no-sandbox)
  fi
  run chromium "${options[@]}" --screenshot="$image" "file://$page"
  pngquant --force --ext .png 64 "$image"
}

main() {
  local solution=${1:-}
  local test=${2:-}
  local image=${3:-}
  local script=${4:-}
  local package=kvraft
  local report
  require_solution "$solution"
  if ! is_installed chromium || ! is_installed pngquant; then
    die "draw needs chromium and pngquant. Install them and try again."
  fi
  if [ -z "$image" ]; then
    die "the output file is missing. Usage: course/judge draw FOLDER/NAME TEST FILE.png [SCRIPT]"
  fi
  image=$(realpath "$image")
  if [ -n "$script" ]; then
    script=$(realpath "$script")
  fi
  if [[ $test = *_2? ]]; then
    package=raft
  fi

  acquire_scratch_folder
  enter_solution_copy "$solution"
  compile_tests -p "$package" --test test_test
  LAB_SIM=1 LAB_SEED=1 LAB_RUNS=50 \
    capture cargo test -q -p "$package" --test test_test -- --exact "$test" || true
  report=$(sed -n 's/^ *picture: //p' "$log_file" | sed -n 1p)
  if [ -z "$report" ]; then
    fail "$test did not fail, so there is no failure report"
  fi
  if [ -n "$script" ]; then
    printf '<script>\n%s\n</script>\n' "$(<"$script")" >>"$report"
  fi
  take_screenshot "$report" "$image"
}
