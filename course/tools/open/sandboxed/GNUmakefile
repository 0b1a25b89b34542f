# make prefers this file to the handout's Makefile, which this runs in the sandbox.

GOALS = $(or $(MAKECMDGOALS),help)
.PHONY: $(GOALS) in-sandbox

$(GOALS): in-sandbox
	@:

# Your browser or your Redis client must be able to reach these two.
in-sandbox: export SHARES_NETWORK = $(filter play serve,$(GOALS))
in-sandbox:
	@.cargo/run $(MAKE) --no-print-directory --file=Makefile $(GOALS)
