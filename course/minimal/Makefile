# Run `make` without a target to list the commands.

SHELL = bash
.PHONY: help lab2 lab2a lab2b lab2c lab3 lab3a lab3b test debug handin update

# Stop if one of our variables is in the wrong case. In the environment, a name without an
# underscore, such as `port`, may belong to another program.
VARIABLES = LAB TEST HANDOUT LAB_RUNS LAB_JOBS RUST_LOG RUST_BACKTRACE CARGO_TARGET_DIR
ARGUMENT_NAMES := $(foreach name,$(.VARIABLES),$(if $(filter command,$(origin $(name))),$(name)))
COMPOUND_NAMES := $(foreach name,$(.VARIABLES),$(if $(findstring _,$(name)),$(name)))
WRONG_CASE := $(shell printf '%s\n' $(patsubst %,'%',$(ARGUMENT_NAMES) $(COMPOUND_NAMES)) | \
  grep -ix $(VARIABLES:%=-e %) | grep '[[:lower:]]' | sort -u)
$(if $(WRONG_CASE),$(error write $(shell echo $(WRONG_CASE) | tr a-z A-Z) instead of $(WRONG_CASE)))

# Cargo names its folder for finished files, and since Rust 1.91 the one for intermediate files.
# Quotes stand for the spaces in them. $(shell) does not get the command line's variables.
CARGO_VARIABLES = $(foreach name,$(filter CARGO_%,$(ARGUMENT_NAMES)),$(name)="$($(name))")
CARGO_DIRS := $(or $(shell $(CARGO_VARIABLES) cargo metadata --no-deps --format-version 1 \
  2>/dev/null | grep -oE '"(target|build)_directory":"[^"]*' | cut -d'"' -f4 | tr ' ' '"'),target)
DECODE_DIR = $(subst $(CURDIR)/,,$(subst ", ,$(1)))
BUILD_DIR = $(call DECODE_DIR,$(firstword $(CARGO_DIRS)))

# Make cargo notice a changed file that has an old date. See raft/build.rs.
REFRESH = "$(call DECODE_DIR,$(lastword $(CARGO_DIRS)))/source-hashes/refresh"
ifeq ($(shell [ ! -x $(REFRESH) ] || $(REFRESH) before-build; echo $$?),1)
$(error make $(MAKECMDGOALS) stopped because of the error above)
endif

help:
	@echo "make lab2      Run the tests of Lab 2 (Raft). lab2a, lab2b and lab2c run one part."
	@echo "make lab3      Run the tests of Lab 3 (the service). lab3a and lab3b run one part."
	@echo "make handin    Pack lab3-handin.tar. For Lab 2, add LAB=2A, 2B, 2C or 2."
	@echo "make update    Move this folder to the new handout HANDOUT=FILE, and keep your work."
	@echo "make test      Run every test, including those of the provided crates."
	@echo "make debug     Open TEST=name in gdb or lldb. See debugging.md in docs."
	@echo
	@echo "LAB_RUNS=N runs each test N times, or until it fails."
	@echo "LAB_JOBS=N runs N tests at once. By default, as many run as the machine can take."

lab2 lab2a lab2b lab2c: PACKAGE = raft
lab3 lab3a lab3b: PACKAGE = kvraft
TEST_FILE = $(PACKAGE)/tests/test_test.rs
BUILD_TESTS = cargo test --package $(PACKAGE) --test test_test --no-run
FIND_PROGRAM = $(BUILD_TESTS) --message-format=json 2>/dev/null | \
  sed -n 's/.*"executable":"\([^"]*\)".*/\1/p'

# `cargo test` runs tests in alphabetical order. To keep Go's order, this sorts their names as in
# the source, and gives them to a program that runs them side by side.
lab2 lab2a lab2b lab2c lab3 lab3a lab3b:
	$(BUILD_TESTS)
	@program=$$($(FIND_PROGRAM)); \
	names=$$("$$program" --list | sed -n 's/\(_$(@:lab%=%)[abc]*\): test$$/\1/p'); \
	cargo run -q --package side-by-side -- "$$program" $$( \
	  { sed -n 's/^fn \(.*\)().*/\1/p' $(TEST_FILE); echo "$$names"; } | \
	  grep -xF "$$names" | awk '!seen[$$0]++')

test:
	cargo test --workspace --no-fail-fast

# The shell does not expand ~ in quotes.
update:
	@sh .update.sh "$(patsubst ~/%,$(HOME)/%,$(HANDOUT))"

# Without optimization, a debugger can show every variable. It stops where the test ends or fails.
# gdb is used only if it can run a program. On macOS, even trying that can hang.
FIND = $(shell command -v $(1))
GDB_WORKS = $(shell [ "$$(uname)" != Darwin ] && \
  gdb -nx -batch -ex run --args echo works </dev/null 2>/dev/null | grep -x works)
GDB_OPTIONS = -q -ex 'set print thread-events off' -ex 'set breakpoint pending on' \
  -ex 'break exit' -x .gdb-stacks --args
LLDB_OPTIONS = -o 'breakpoint set --name exit' -o 'command alias stacks thread backtrace all' --
debug: PACKAGE = $(firstword $(subst /, ,$(shell grep -lwF 'fn $(TEST)' *raft/tests/test_test.rs)))
debug: BUILD_TESTS += $(foreach crate,raft kvraft,$(foreach setting,opt-level=0 debug=true, \
  --config profile.dev.package.$(crate).$(setting)))
debug:
	$(eval DEBUGGER := $(if $(GDB_WORKS),$(or $(call FIND,rust-gdb),gdb),$(call FIND,lldb)))
	$(if $(and $(TEST),$(PACKAGE)),,$(error \
	  give the whole name of a test, as in: make debug TEST=test_basic_3a))
	$(if $(DEBUGGER),,$(error gdb is missing or cannot run programs here. Install gdb or lldb))
	@$(BUILD_TESTS)
	@echo "Type run. To see where each thread is, press Ctrl-C and type stacks."
	@LAB_TEST_PROCESS=debugger RUST_MIN_STACK=8388608 \
	  $(DEBUGGER) $(if $(findstring lldb,$(DEBUGGER)),$(LLDB_OPTIONS),$(GDB_OPTIONS)) \
	  "$$($(FIND_PROGRAM))" --exact $(TEST) --include-ignored --nocapture

PART = $(shell echo '$(or $(LAB),3)' | tr A-Z a-z)
IS_LAB_2 = $(filter 2 2a 2b 2c,$(PART))
ARCHIVE = lab$(or $(IS_LAB_2),3)-handin.tar
SERVICE_FILES = server.rs client.rs common.rs
STUDENT_FILES = raft/src/raft.rs $(addprefix kvraft/src/,$(SERVICE_FILES))
SUBMITTED = $(if $(IS_LAB_2),raft/src/raft.rs,$(STUDENT_FILES))
# The handout's original sources, and their copy. Its files keep their dates, to avoid rebuilds.
GIVEN_ARCHIVE = .given.tar.gz
GIVEN_DIR = $(BUILD_DIR)/given

# `cargo build` lists the source files that it has compiled in a file whose name ends with `.d`.
# If a provided file has changed, the submission is compiled with the original, as in the grader.
handin: PACKAGE = $(if $(IS_LAB_2),raft,kvraft)
handin:
	$(if $(filter 2 2a 2b 2c 3 3a 3b,$(PART)),,$(error \
	  LAB=$(LAB): this handout has tests only for 2, 2A, 2B, 2C, 3, 3A and 3B))
	$(BUILD_TESTS)
	@built=$$(CARGO_BUILD_DEP_INFO_BASEDIR=. \
	  cargo build -p $(PACKAGE) --message-format=json-render-diagnostics) || exit; \
	list=$$(sed -n 's|.*"\([^"]*/lib$(PACKAGE)\)\.rlib".*|\1.d|p' <<<"$$built"); \
	others=$$(tr ' ' '\n' <"$$list" | grep -E '^(kv)?raft/' | \
	  grep -vE '/src$$|/build\.rs$$' | grep -vxF "$$(tar -tzf $(GIVEN_ARCHIVE))"); \
	if [ -n "$$others" ]; then { \
	  echo "make handin: a submission has only $(notdir $(SUBMITTED)), but needs:"; \
	  printf '  %s\n' $$others; \
	  echo 'help: replace `mod NAME;` with `mod NAME { ... }`, with the text of its file inside'; \
	  echo 'help: lib.rs is not submitted, so move a module from there to raft.rs or common.rs,'; \
	  echo '  as `pub mod NAME { ... }`. Call it `crate::raft::NAME` or `crate::common::NAME`.'; \
	} >&2; exit 1; fi
	@cmp -s $(GIVEN_ARCHIVE) "$(GIVEN_DIR)/$(GIVEN_ARCHIVE)" || { mkdir -p "$(GIVEN_DIR)" && \
	  tar -xmzf $(GIVEN_ARCHIVE) -C "$(GIVEN_DIR)" && cp $(GIVEN_ARCHIVE) "$(GIVEN_DIR)"; }
	@changed=$$(tar -tzf $(GIVEN_ARCHIVE) | grep -vxF $(addprefix -e ,$(STUDENT_FILES) Cargo.lock) | \
	  while read -r file; do \
	    diff --strip-trailing-cr "$$file" "$(GIVEN_DIR)/$$file" &>/dev/null || echo "$$file"; \
	  done); \
	[ -z "$$changed" ] || { \
	  echo "warning: you changed these files, but the grader uses the originals:"; \
	  printf '  %s\n' $$changed; \
	  for file in $(SUBMITTED); do \
	    cmp -s $$file "$(GIVEN_DIR)/$$file" || cp $$file "$(GIVEN_DIR)/$$file" || exit; done; \
	  (cd "$(GIVEN_DIR)" && export CARGO_TARGET_DIR=target CARGO_BUILD_BUILD_DIR=target && \
	    cargo check -p $(PACKAGE) --test test_test) || { \
	    echo "make handin: your submission does not compile with the originals, in $(GIVEN_DIR)"; \
	    echo "help: move your additions into $(notdir $(SUBMITTED)), and use no other crates"; \
	    exit 1; }; \
	} >&2
	COPYFILE_DISABLE=1 tar -chf $(ARCHIVE) -C raft/src raft.rs \
	  $(if $(IS_LAB_2),,-C ../../kvraft/src $(SERVICE_FILES))
	@echo "Upload $(ARCHIVE)."
