package main

import (
	"math/rand/v2"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// setting describes a simulated cluster: its size, topology, network link and timeouts.
type setting struct {
	members             int
	place               place
	line                line
	heartbeat, election time.Duration
	// stall is the maximum duration of a member's stall. stallEvery is the mean time between stalls, or 0 for
	// no stalls.
	stall, stallEvery time.Duration
}

// ticks returns the election timeout in heartbeats, like etcd's embed.Config.ElectionTicks.
func (s setting) ticks() int { return int(s.election / s.heartbeat) }

// member is a Raft node that is configured as in etcd. Its disk has no latency.
type member struct {
	node    *raft.RawNode
	storage *raft.MemoryStorage
	killed  bool
	state   raft.StateType
	term    uint64
	commit  uint64
	// stalled is the time at which the current stall ends. missed is true if a tick is queued for that time.
	stalled   time.Duration
	nextStall time.Duration
	missed    bool
}

// stream identifies a connection on which messages stay in order. etcd sends log entries to a peer over one
// connection and all other messages over another.
type stream struct {
	from, to int
	entries  bool
}

// group is a simulated cluster: its members, the messages in flight, and a virtual clock.
type group struct {
	setting    setting
	dice       *rand.Rand
	now        time.Duration
	members    []*member
	events     events
	arrival    map[stream]time.Duration
	heartbeats int
}

// newGroup returns a cluster that has never had a leader. The members' tickers have random phases.
func newGroup(s setting, dice *rand.Rand) *group {
	g := &group{setting: s, dice: dice, arrival: map[stream]time.Duration{}}
	voters := make([]uint64, s.members)
	for i := range voters {
		voters[i] = uint64(i + 1)
	}
	for i := range voters {
		storage := raft.NewMemoryStorage()
		must(storage.ApplySnapshot(raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{
			Index: 1, Term: 1, ConfState: raftpb.ConfState{Voters: voters},
		}}))
		must(storage.SetHardState(raftpb.HardState{Term: 1, Commit: 1}))
		// These values match raftConfig in etcd's server/etcdserver/bootstrap.go.
		node, err := raft.NewRawNode(&raft.Config{
			ID:              voters[i],
			ElectionTick:    s.ticks(),
			HeartbeatTick:   1,
			Storage:         storage,
			Applied:         1,
			MaxSizePerMsg:   1 << 20,
			MaxInflightMsgs: 512,
			CheckQuorum:     true,
			PreVote:         true,
			Logger:          silent{},
		})
		must(err)
		g.members = append(g.members, &member{node: node, storage: storage, nextStall: g.untilStall()})
		g.events.add(event{at: g.random(s.heartbeat), member: i})
	}
	return g
}

// lead elects the first member before any other member campaigns.
func (g *group) lead() {
	must(g.members[0].node.Campaign())
	g.act(0)
	for g.leader() < 0 {
		g.next(forever)
	}
}

// run processes all events that are due by until, and advances the clock to that time.
func (g *group) run(until time.Duration) {
	for g.next(until) {
	}
	g.now = until
}

// next processes one event. It returns false if no event is due by until.
func (g *group) next(until time.Duration) bool {
	e, found := g.events.next(until)
	if !found {
		return false
	}
	g.now = e.at
	m := g.members[e.member]
	if m.killed {
		return true
	}
	if g.now >= m.nextStall {
		m.stalled = g.now + g.random(g.setting.stall)
		m.nextStall = m.stalled + g.untilStall()
	}
	stalls := g.now < m.stalled
	switch {
	case e.message != nil && stalls:
		e.at = m.stalled
		g.events.add(e)
		return true
	case e.message != nil:
		// An error only means that the receiver no longer needs the message.
		_ = m.node.Step(*e.message)
	case e.late:
		m.missed = false
		m.node.Tick()
	default:
		g.events.add(event{at: g.now + g.setting.heartbeat, member: e.member})
		if stalls {
			// Go's ticker buffers one tick for a slow reader and drops the following ticks.
			if !m.missed {
				m.missed = true
				g.events.add(event{at: m.stalled, member: e.member, late: true})
			}
			return true
		}
		m.node.Tick()
	}
	g.act(e.member)
	return true
}

// propose proposes a log entry on a member and returns the entry's index.
func (g *group) propose(number int) uint64 {
	m := g.members[number]
	must(m.node.Propose([]byte("x")))
	g.act(number)
	index, err := m.storage.LastIndex()
	must(err)
	return index
}

// act handles a node's Ready batches: it stores state and entries, and sends messages.
func (g *group) act(number int) {
	m := g.members[number]
	for m.node.HasReady() {
		ready := m.node.Ready()
		if ready.SoftState != nil {
			m.state = ready.RaftState
		}
		if !raft.IsEmptyHardState(ready.HardState) {
			must(m.storage.SetHardState(ready.HardState))
			m.term, m.commit = ready.HardState.Term, ready.HardState.Commit
		}
		must(m.storage.Append(ready.Entries))
		for i := range ready.Messages {
			g.send(number, &ready.Messages[i])
		}
		m.node.Advance(ready)
	}
}

func (g *group) send(from int, message *raftpb.Message) {
	on := stream{from: from, to: int(message.To) - 1, entries: message.Type == raftpb.MsgApp}
	if message.Type == raftpb.MsgHeartbeat {
		g.heartbeats++
	}
	far := g.setting.place.far(on.from, on.to, g.setting.members)
	at := max(g.now+g.setting.line.way(far, g.dice), g.arrival[on])
	g.arrival[on] = at
	g.events.add(event{at: at, member: on.to, message: message})
}

// leader returns the index of the leader, or -1 if there is none. If two members both consider themselves the
// leader, the one with the higher term wins.
func (g *group) leader() int {
	found := -1
	for i, m := range g.members {
		if !m.killed && m.state == raft.StateLeader && (found < 0 || m.term > g.members[found].term) {
			found = i
		}
	}
	return found
}

// term returns the highest term of any member.
func (g *group) term() uint64 {
	var newest uint64
	for _, m := range g.members {
		newest = max(newest, m.term)
	}
	return newest
}

func (g *group) random(below time.Duration) time.Duration {
	return time.Duration(g.dice.Int64N(int64(below)))
}

func (g *group) untilStall() time.Duration {
	if g.setting.stallEvery == 0 {
		return forever
	}
	return time.Duration(g.dice.ExpFloat64() * float64(g.setting.stallEvery))
}

// must panics on an error that only a bug in this program can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
