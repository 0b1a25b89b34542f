# Run `make` without a target to list the commands.

SHELL = bash
BUILD_DIR = $(or $(CARGO_TARGET_DIR),target)
.PHONY: help lab2 lab2a lab2b lab2c lab3a lab3b test handin

help:
	@echo "make lab2      Run the tests of Lab 2 (Raft). lab2a, lab2b and lab2c run one part."
	@echo "make lab3a     Run the tests of Lab 3A (the key/value service)."
	@echo "make lab3b     Run the tests of Lab 3B (snapshots)."
	@echo "make test      Run every test, including those of the provided crates."
	@echo "make handin    Pack lab3-handin.tar. For Lab 2, add LAB=2A, 2B, 2C or 2."

lab2 lab2a lab2b lab2c: PACKAGE = raft
lab3a lab3b: PACKAGE = kvraft
TEST_FILE = $(PACKAGE)/tests/test_test.rs
BUILD_TESTS = cargo test --package $(PACKAGE) --test test_test --no-run

# `cargo test` runs tests in alphabetical order. To keep Go's order, this takes their names from
# the source, runs each test separately, and hides the summary of each run. With more than one
# thread, Rust prints a test's name after its output.
lab2 lab2a lab2b lab2c lab3a lab3b:
	$(BUILD_TESTS)
	@set -o pipefail; passed=0; failed=0; \
	program=$$($(BUILD_TESTS) --message-format=json 2>/dev/null | \
	  sed -n 's/.*"executable":"\([^"]*\)".*/\1/p'); \
	enabled=$$("$$program" --list | grep -vxFf <("$$program" --list --ignored)); \
	for name in $$(sed -n 's/^fn \(test_.*_$(@:lab%=%)[abc]*\)().*/\1/p' $(TEST_FILE)); do \
	  [[ $$enabled = *"$$name:"* ]] || { echo "test $$name ... ignored"; continue; }; \
	  if "$$program" --exact $$name --test-threads=2 | \
	    grep --line-buffered -avxE " *|running 1 test|failures:|    $$name|test result: .*"; \
	  then ((++passed)); else ((++failed)); fi; \
	done; \
	echo "$$passed passed, $$failed failed"; ((passed > 0 && failed == 0))

test:
	cargo test --workspace --no-fail-fast

PART = $(shell echo '$(or $(LAB),3)' | tr A-Z a-z)
IS_LAB_2 = $(filter 2 2a 2b 2c,$(PART))
ARCHIVE = lab$(or $(IS_LAB_2),3)-handin.tar
SERVICE_FILES = server.rs client.rs common.rs
SUBMITTED = raft/src/raft.rs $(if $(IS_LAB_2),,$(addprefix kvraft/src/,$(SERVICE_FILES)))
PROVIDED = $(addprefix raft/src/,lib.rs part_2d.rs persister.rs util.rs) kvraft/src/lib.rs

# `cargo build` lists the source files that it has compiled in a file whose name ends with `.d`.
handin: PACKAGE = $(if $(IS_LAB_2),raft,kvraft)
handin:
	$(if $(filter 2 2a 2b 2c 3 3a 3b,$(PART)),,$(error \
	  LAB=$(LAB): this handout has tests only for 2, 2A, 2B, 2C, 3, 3A and 3B))
	$(BUILD_TESTS)
	@CARGO_BUILD_DEP_INFO_BASEDIR=. cargo build -q -p $(PACKAGE) --target-dir "$(BUILD_DIR)"
	@others=$$(tr ' ' '\n' <"$(BUILD_DIR)/debug/lib$(PACKAGE).d" | grep -E '^(kv)?raft/' | \
	  grep -vxF $(addprefix -e ,$(SUBMITTED) $(PROVIDED))); \
	if [ -n "$$others" ]; then { \
	  echo "make handin: a submission has only $(notdir $(SUBMITTED)), but needs:"; \
	  printf '  %s\n' $$others; \
	  echo 'help: replace `mod NAME;` with `mod NAME { ... }`, with the text of its file inside'; \
	} >&2; exit 1; fi
	COPYFILE_DISABLE=1 tar -chf $(ARCHIVE) -C raft/src raft.rs \
	  $(if $(IS_LAB_2),,-C ../../kvraft/src $(SERVICE_FILES))
	@echo "Upload $(ARCHIVE)."
