package main

import (
	"container/heap"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// event is the delivery of a message to a member or, if message is nil, a tick of the member's ticker.
type event struct {
	at      time.Duration
	member  int
	message *raftpb.Message
	// late marks a tick that fired during a stall and is processed when the stall ends.
	late  bool
	order int
}

// events is a priority queue ordered by time. Events with the same time keep their insertion order.
type events struct {
	waiting waiting
	put     int
}

func (e *events) add(next event) {
	e.put++
	next.order = e.put
	heap.Push(&e.waiting, next)
}

// next removes and returns the earliest event. It returns false if no event is due by until.
func (e *events) next(until time.Duration) (event, bool) {
	if len(e.waiting) == 0 || e.waiting[0].at > until {
		return event{}, false
	}
	return heap.Pop(&e.waiting).(event), true
}

type waiting []event

func (w waiting) Len() int { return len(w) }

func (w waiting) Less(i, j int) bool {
	if w[i].at != w[j].at {
		return w[i].at < w[j].at
	}
	return w[i].order < w[j].order
}

func (w waiting) Swap(i, j int) { w[i], w[j] = w[j], w[i] }

func (w *waiting) Push(e any) { *w = append(*w, e.(event)) }

func (w *waiting) Pop() any {
	last := len(*w) - 1
	e := (*w)[last]
	*w = (*w)[:last]
	return e
}
