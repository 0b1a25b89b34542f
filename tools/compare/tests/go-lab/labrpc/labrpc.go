// Package labrpc is part of a stand-in for a Go lab, whose tests only print results.
package labrpc

import "fmt"

// Passed prints a test's result in the lab's format.
func Passed(seconds float64, peers, rpcs, operations int) {
	fmt.Printf("  ... Passed --  %4.1f  %d %4d %4d\n", seconds, peers, rpcs, operations)
}
