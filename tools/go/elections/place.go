package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const (
	// nearby is the one-way latency between two members at the same site.
	nearby = 100 * time.Microsecond
	// resend is the delay of a lost message in addition to one round trip: TCP's minimum retransmission
	// timeout.
	resend = 200 * time.Millisecond
)

// place is a cluster topology. far reports whether a WAN link separates two members, given their indexes.
// Member 0 is the initial leader.
type place struct {
	name string
	far  func(one, other, members int) bool
}

var places = []place{
	// The agents place the leader like this: its site has a majority, so commits do not wait for the WAN
	// link.
	{"majority", func(one, other, members int) bool {
		near := members/2 + 1
		return (one < near) != (other < near)
	}},
	{"alone", func(one, other, _ int) bool { return (one == 0) != (other == 0) }},
	{"pairs", func(_, _, _ int) bool { return true }},
}

func placeNamed(name string) (place, error) {
	i := slices.IndexFunc(places, func(p place) bool { return p.name == name })
	if i < 0 {
		var known []string
		for _, p := range places {
			known = append(known, p.name)
		}
		return place{}, fmt.Errorf("there is no place %q; there are %s", name, strings.Join(known, ", "))
	}
	return places[i], nil
}

// line models the WAN link between members at different sites.
type line struct {
	roundTrip time.Duration
	// jitter is the maximum fraction by which the one-way latency deviates from half a round trip.
	jitter float64
	// loss is the fraction of messages that must be retransmitted.
	loss float64
}

// way returns the one-way latency of one message.
func (l line) way(far bool, dice *rand.Rand) time.Duration {
	if !far {
		return nearby
	}
	half := float64(l.roundTrip) / 2
	took := time.Duration(half * (1 + l.jitter*(2*dice.Float64()-1)))
	if dice.Float64() < l.loss {
		took += l.roundTrip + resend
	}
	return took
}
