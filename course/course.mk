# Commands for instructors and maintainers. The handout does not include this folder.

help: help-course
help-course: help-students
	@echo
	@echo "For instructors (see course/README.md)"
	@echo "  make lab3.tar          Build the student handout. Use lab2.tar if you assign Lab 2."
	@echo "                         WITH_RAFT=1 includes a working Raft, also in make assessment."
	@echo "  make rubric            Update the pages and scripts after you choose the handout, the points"
	@echo "                         or the late policy in tools/testing/lab/src/rubric.rs."
	@echo "  make assessment        Build lab3-assessment.tar for Autolab. LAB selects the part."
	@echo "  make gradescope        Build lab3-gradescope.zip for Gradescope. LAB selects the part."
	@echo "  make open HANDIN=FILE  Turn a submission into a workspace. LAB selects the part, and"
	@echo "                         WITH_RAFT=1 replaces the student's Raft with a working one."
	@echo "                         HIDDEN=FOLDER adds your hidden tests."
	@echo
	@echo "For maintainers: checks (see course/CONTRIBUTING.md)"
	@echo "  make starter-check     Lint the handout, and check that its tests fail with clear messages."
	@echo "  make handin-check      Test make handin."
	@echo "  make page-check        Test the failure report and make play in a browser (needs Chromium)."
	@echo "  make systems-check     Compile for macOS, musl, aarch64 and the oldest supported Rust."
	@echo "  make arm-check         Test the simulator on emulated aarch64 (8 min; needs"
	@echo "                         gcc-aarch64-linux-gnu and qemu-user-binfmt)."
	@echo "  make e2e               Grade the reference solution in Autolab's image (8 min; needs root"
	@echo "                         and mmdebstrap)."
	@echo "  make gradescope-check  Do the same with Gradescope's scripts (10 min; also needs bsdtar)."
	@echo "  make gallery           Grade submissions of every kind, and check each score (20 min)."
	@echo "  make mutants           Check that the tests or the hunt catch each deliberate bug."
	@echo "  make right             Check that correct solutions in other styles pass every test."
	@echo "  make full-check        Run every check outside the soak. Resumes where it stopped."
	@echo "  make soak              Run the long random checks with new seeds, and arm-check (hours)."
	@echo
	@echo "For maintainers: benchmarks (see course/docs/performance.md)"
	@echo "  make bench             Compare the speed of the libraries and the tools with BASE=commit."
	@echo "  make memory            Run make cost with and without snapshots."
	@echo "  make compare           Also benchmarks: PART=rpc or ops against Go, and PART=store"
	@echo "                         against etcd and Redis. MODEL_ANSWER=1 runs the model answer against Go."

.PHONY: help-course lab2.tar lab3.tar rubric assessment gradescope open
.PHONY: starter-check handin-check page-check systems-check arm-check e2e gradescope-check
.PHONY: gallery mutants right full-check soak bench memory

# `deprecated_in_future` finds a deprecation before any release of Rust warns about it.
STRICT_LINTS = $(addprefix -D ,warnings deprecated_in_future missing_docs rust_2018_idioms \
  unused_qualifications clippy::dbg_macro clippy::todo clippy::unwrap_used)
LINT = $(CARGO) clippy --workspace --all-targets -- $(STRICT_LINTS) && \
  $(CARGO) clippy --package hunt-raft --package hunt-kvraft --features races \
    --bins --test play -- $(STRICT_LINTS)
FORMATTED = --all
DOCUMENTED = --workspace
doc: export RUSTDOCFLAGS = -D warnings

PACK_HANDOUT = course/starter/pack$(if $(call IS_ON,WITH_RAFT), --with-raft)$(HANDOUT_OPTION)

lab2.tar lab3.tar:
	$(PACK_HANDOUT) $@

rubric:
	@$(QUIET_CARGO) run --package preflight --bin rubric

starter-check:
	course/check starter

handin-check:
	course/check handin

systems-check:
	CARGO="$(CARGO)" course/check $(addprefix platforms/,macos musl aarch64 oldest-rust)

arm-check:
	course/check 'platforms/arm-*'

page-check:
	$(CARGO) test --package browser-tests --test page --test play -- --ignored --nocapture --skip in_copy

# For example, with LAB=2B the assessment is called lab2b and its handout is lab2.tar.
LAB_NAME = $(call QUERY_LAB,name)
HANDOUT = $(if $(filter lab2%,$(LAB_NAME)),lab2,lab3).tar
ASSESS = $(QUIET_CARGO) run --package autolab --bin assessment -- $(LAB_NAME)

assessment:
	$(PACK_HANDOUT) $(HANDOUT)
	$(ASSESS)-assessment.tar --name $(LAB_NAME) --part $(call QUERY_LAB,part) --handout $(HANDOUT)$(HANDOUT_OPTION) $(ASSESSMENT)

gradescope:
	$(ASSESS)-gradescope.zip --gradescope --part $(call QUERY_LAB,part)$(HANDOUT_OPTION) $(GRADESCOPE)

# FOLDER chooses among several workspaces in the submission. Students choose these names, so
# neither make nor the shell may expand them, apart from a leading ~/.
EXPAND_HOME = case $$OPENED_HANDIN in "~/"*) OPENED_HANDIN=$$HOME/$${OPENED_HANDIN\#??} ;; esac
unexport HANDIN FOLDER
open: export OPENED_HANDIN := $(value HANDIN)
open: export OPENED_FOLDER := $(value FOLDER)
open:
	@$(EXPAND_HOME); \
	[ -e "$$OPENED_HANDIN" ] || { echo "make open: name the submission with HANDIN=FILE" >&2; \
	  [ -z "$$OPENED_HANDIN" ] || echo "The file \"$$OPENED_HANDIN\" does not exist." >&2; exit 2; }
	$(call BUILD_TOOL,open-submission,60)
	@$(EXPAND_HOME); \
	$(QUIET_CARGO) run --package open-submission -- --part $(call QUERY_LAB,part) \
	  $(if $(call IS_ON,WITH_RAFT),--with-raft)$(HANDOUT_OPTION) \
	  $(if $(call IS_ON,NO_SANDBOX),--no-sandbox) $(if $(HIDDEN),--hidden "$(HIDDEN:~/%=$(HOME)/%)") \
	  $${OPENED_FOLDER:+"--solution-folder=$$OPENED_FOLDER"} -- "$$OPENED_HANDIN"

gradescope-check:
	course/check autolab/gradescope

e2e:
	course/check autolab/e2e

gallery:
	course/check 'grader/*'

memory:
	@$(MAKE) --no-print-directory cost LAB=3B
	@$(MAKE) --no-print-directory cost LAB=3A

mutants:
	course/check 'mutants/*'

right:
	course/check 'right/*'

# Each of the six long checks has a short version in CI or in the full check. The others emulate
# another platform.
SOAK_CHECKS = tests/switches tests/planted-bugs hunt/ten-minutes class/evenings \
  grader-faults/every-pair manual/cargo-test 'platforms/arm-*' platforms/wine

full-check:
	.ci/full-check $(SOAK_CHECKS)

soak:
	FIRST_SEED=$(or $(LAB_SEED),$(shell date +%s)) HUNT=10 course/check $(SOAK_CHECKS) 'right/*' wire-formats grader

ifeq ($(PART),store)
RUN_COMPARISON = $(if $(call IS_ON,MODEL_ANSWER),$(error \
  PART=store runs only the solution in raft and kvraft. Omit MODEL_ANSWER),@course/maintainers/benchmarks/store $(COMPARE))
endif

bench:
	BASE="$(BASE)" course/maintainers/benchmarks/speed
