package main

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
)

const (
	forever = time.Duration(math.MaxInt64)
	// putEvery is the interval between writes before the leader is killed, as in the consensus API benchmark.
	putEvery = 40 * time.Millisecond
)

// failover is the result of killing the leader once.
type failover struct {
	// took is the time from the kill until a write that was waiting for a leader is committed.
	took time.Duration
	// terms is the number of new terms. It is greater than one after a split vote.
	terms int
}

// kill stops the leader at a random time between two heartbeats and measures the failover.
func kill(s setting, dice *rand.Rand) failover {
	g := newGroup(s, dice)
	g.lead()
	moment := g.now + 2*s.line.roundTrip + 2*s.heartbeat + g.random(s.heartbeat)
	for put := g.now; put < moment; put += putEvery {
		g.run(put)
		if g.members[0].state == raft.StateLeader {
			g.propose(0)
		}
	}
	g.run(moment)
	before := g.term()
	g.members[0].killed = true
	// A new leader proposes the waiting write immediately. If it is deposed, its successor proposes the write
	// again.
	var leader int
	var of, index uint64
	for {
		g.next(forever)
		if leader = g.leader(); leader < 0 {
			continue
		}
		if m := g.members[leader]; m.term != of {
			of, index = m.term, g.propose(leader)
		} else if m.commit >= index {
			return failover{took: g.now - moment, terms: int(of - before)}
		}
	}
}

// kills summarizes many failovers: the fraction with each outcome, and percentiles of their duration.
type kills struct {
	within, split, late float64
	median, p90, p99    time.Duration
}

func killed(s setting, times int, dice *rand.Rand) kills {
	var found kills
	took := make([]time.Duration, 0, times)
	one := 1 / float64(times)
	for range times {
		f := kill(s, dice)
		took = append(took, f.took)
		switch {
		case f.took <= 2*s.election:
			found.within += one
		case f.terms > 1:
			found.split += one
		default:
			found.late += one
		}
	}
	slices.Sort(took)
	at := func(share float64) time.Duration { return took[int(share*float64(times))] }
	found.median, found.p90, found.p99 = at(0.5), at(0.9), at(0.99)
	return found
}

// watch runs a cluster without killing a member. It returns the number of new terms and the heartbeats per
// second.
func watch(s setting, lasts time.Duration, dice *rand.Rand) (terms int, heartbeats float64) {
	g := newGroup(s, dice)
	g.lead()
	term, sent := g.term(), g.heartbeats
	g.run(g.now + lasts)
	return int(g.term() - term), float64(g.heartbeats-sent) / lasts.Seconds()
}
