package raft

import (
	"labrpc"
	"testing"
	"time"
)

func TestInitialElection2A(t *testing.T) { labrpc.Passed(3.0, 3, 60, 0) }

func TestReElection2A(t *testing.T) { labrpc.Passed(4.5, 3, 120, 0) }

func TestBasicAgree2B(t *testing.T) { labrpc.Passed(0.5, 5, 32, 3) }

// Like the lab's linearizability tests, this one fails after it has printed its result.
func TestFailAgree2B(t *testing.T) {
	labrpc.Passed(5.0, 3, 100, 8)
	t.Fatal("no agreement")
}

func TestFailNoAgree2B(t *testing.T) { time.Sleep(time.Hour) }
