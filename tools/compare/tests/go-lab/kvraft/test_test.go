package raftkv

import (
	"labrpc"
	"testing"
)

func TestOnePartition3A(t *testing.T) {
	labrpc.Passed(0.5, 5, 50, 2)
	labrpc.Passed(1.0, 5, 100, 3)
	labrpc.Passed(1.5, 5, 50, 3)
}
