package lab

// The Go side of `make compare PART=ops`. tools/compare adds this file to the Go lab's kvraft
// package. One client performs a fixed number of operations, so that memory use is comparable.

import (
	"fmt"
	"testing"
	"time"
)

const compareOperationCount = 3000

func TestCompareOperations(t *testing.T) {
	cfg := make_config(t, 5, false, -1)
	defer cfg.cleanup()
	clerk := cfg.makeClient(cfg.All())
	clerk.Put("0", "")
	rpcsBefore := cfg.rpcTotal()
	start := time.Now()
	for i := 0; i < compareOperationCount/2; i++ {
		clerk.Append("0", fmt.Sprintf("x 0 %d y", i))
		clerk.Get("0")
	}
	seconds := time.Since(start).Seconds()
	rpcs := cfg.rpcTotal() - rpcsBefore
	fmt.Printf("  ... Passed --  %.3f  5 %d %d\n", seconds, rpcs, compareOperationCount)
}
