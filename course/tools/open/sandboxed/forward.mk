# Runs make again in the sandbox. Outside it, the workspace's Makefile consists of only this file.

GOALS = $(or $(MAKECMDGOALS),help)
.PHONY: $(GOALS) in-sandbox

# The sandbox can write only in target.
export DATA ?= target/store-data
export BACKUP ?= target/store.backup

$(GOALS): in-sandbox
	@:

# Your browser must be able to reach `make play`, and the store's servers each other.
STORE_TCP = $(if $(filter serve storm backup restore,$(GOALS)),connect)
in-sandbox: export SANDBOX_TCP = $(or $(STORE_TCP),$(if $(filter play,$(GOALS)),listen))
in-sandbox:
	@.sandbox/run make --no-print-directory $(GOALS)
