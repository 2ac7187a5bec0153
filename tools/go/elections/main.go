// Command elections kills the leaders of simulated Raft clusters and reports how long writes were
// unavailable.
//
// The nodes come from go.etcd.io/raft and are configured as in etcd. The clock, network and tickers are
// simulated.
package main

import (
	cryptorand "crypto/rand"
	"encoding/binary"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"
)

const usage = `usage: elections [options] [HEARTBEAT/ELECTION ...]

For each setting in ms (160/1600), or for heartbeats of 0.5, 1 and 1.5 round trips with election timeouts (T) of
10, 15 and 20: the share of kills of the leader after which a put was committed within 2T; of those that took
longer, the share that split the vote (split) and that did not (late); the time of half of all kills, of 90 % and
of 99 %. Then, without kills, while one message in 1,000 is sent again, delays vary by 20 % and each member stands
still for up to 300 ms every 10 s or so: the elections, and the heartbeats that a leader sends.

PLACE: majority (two ends, the leader where most members are), alone (the leader at an end of its own),
pairs (every two members a round trip apart).

`

type options struct {
	members  int
	place    place
	rtt      time.Duration
	kills    int
	hours    float64
	seed     uint64
	settings [][2]time.Duration
}

func main() {
	chosen, err := parse()
	if err != nil {
		fmt.Fprintf(os.Stderr, "elections: %v\n", err)
		os.Exit(2)
	}
	// raft takes its randomized timeouts from crypto/rand. Replace that source so that a seed reproduces its
	// table.
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], chosen.seed)
	cryptorand.Reader = rand.NewChaCha8(seed)
	dice := rand.New(rand.NewPCG(chosen.seed, 0))
	fmt.Printf("%d members, place %s, round trip %g ms, %d kills and %g h each\n",
		chosen.members, chosen.place.name, inMs(chosen.rtt), chosen.kills, chosen.hours)
	fmt.Println("heartbeat_ms  T_ms  T/RTT  within_2T  split  late  median_ms  p90_ms  p99_ms  elections  heartbeats/s")
	for _, each := range chosen.settings {
		s := setting{members: chosen.members, place: chosen.place, heartbeat: each[0], election: each[1]}
		s.line = line{roundTrip: chosen.rtt, jitter: 0.05}
		k := killed(s, chosen.kills, dice)
		s.line.jitter, s.line.loss = 0.2, 0.001
		s.stall, s.stallEvery = 300*time.Millisecond, 10*time.Second
		terms, heartbeats := watch(s, time.Duration(chosen.hours*float64(time.Hour)), dice)
		fmt.Printf("%12g %5g %6.1f %9.1f%% %5.1f%% %4.1f%% %10.0f %7.0f %7.0f %10d %13.1f\n",
			inMs(s.heartbeat), inMs(s.election), float64(s.election)/float64(chosen.rtt),
			100*k.within, 100*k.split, 100*k.late, inMs(k.median), inMs(k.p90), inMs(k.p99), terms, heartbeats)
	}
}

func parse() (options, error) {
	var o options
	flags := flag.CommandLine
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), usage)
		flags.PrintDefaults()
	}
	name := flags.String("place", "majority", "where the members are: `PLACE`")
	rtt := flags.Float64("rtt", 150, "round trip of `MS` milliseconds")
	flags.IntVar(&o.members, "members", 3, "`N` voters, an odd number from 3 to 11")
	flags.IntVar(&o.kills, "kills", 5000, "`N` leaders of each setting")
	flags.Float64Var(&o.hours, "hours", 5, "`H` hours without a kill")
	flags.Uint64Var(&o.seed, "seed", 1, "`N`, from which chance is drawn")
	flag.Parse()
	var err error
	if o.place, err = placeNamed(*name); err != nil {
		return o, err
	}
	switch {
	case o.members < 3 || o.members > 11 || o.members%2 == 0:
		return o, fmt.Errorf("-members %d is no odd number from 3 to 11", o.members)
	case !(*rtt >= 1 && *rtt <= 5000):
		return o, fmt.Errorf("-rtt %g is not from 1 to 5000", *rtt)
	case o.kills < 1:
		return o, fmt.Errorf("-kills %d is not at least 1", o.kills)
	case !(o.hours > 0 && o.hours <= 10000):
		return o, fmt.Errorf("-hours %g is not more than 0 and at most 10000", o.hours)
	}
	o.rtt = ms(*rtt)
	for _, word := range flags.Args() {
		heartbeat, election, err := settingOf(word, *rtt)
		if err != nil {
			return o, err
		}
		o.settings = append(o.settings, [2]time.Duration{heartbeat, election})
	}
	if flags.NArg() == 0 {
		for _, trips := range []float64{10, 15, 20} {
			for _, part := range []float64{0.5, 1, 1.5} {
				heartbeat := ms(part * *rtt)
				ticks := time.Duration(math.Ceil(trips / part))
				o.settings = append(o.settings, [2]time.Duration{heartbeat, ticks * heartbeat})
			}
		}
	}
	return o, nil
}

func settingOf(word string, rtt float64) (heartbeat, election time.Duration, err error) {
	before, after, _ := strings.Cut(word, "/")
	h, wrong := strconv.ParseFloat(before, 64)
	t, wrongToo := strconv.ParseFloat(after, 64)
	switch {
	case wrong != nil || wrongToo != nil || !(h > 0):
		return 0, 0, fmt.Errorf("%q is no HEARTBEAT/ELECTION in ms, for example 160/1600", word)
	case !(t >= 5*h && t <= 50000):
		return 0, 0, fmt.Errorf("%s: etcd takes an election timeout from 5 heartbeats to 50000 ms", word)
	case ms(t)%ms(h) != 0:
		return 0, 0, fmt.Errorf("%s: etcd counts an election timeout in whole heartbeats", word)
	case t < 5*rtt:
		return 0, 0, fmt.Errorf("%s: within less than 5 round trips of %g ms no leader would last", word, rtt)
	}
	return ms(h), ms(t), nil
}

func ms(number float64) time.Duration { return time.Duration(number * float64(time.Millisecond)) }

func inMs(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
