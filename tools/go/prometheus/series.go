package main

import (
	"context"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
)

// series is an in-memory store of time series that the query engine can read.
type series struct {
	storage.MockQuerier
	kept map[string]*storage.SeriesEntry
	all  map[string][]chunks.Sample
}

func newSeries() *series {
	return &series{kept: map[string]*storage.SeriesEntry{}, all: map[string][]chunks.Sample{}}
}

// add appends a sample. The samples of each series must be added in time order.
func (s *series) add(metric labels.Labels, milliseconds int64, value float64) {
	name := metric.String()
	s.all[name] = append(s.all[name], sample{at: milliseconds, value: value})
	s.kept[name] = storage.NewListSeries(metric, s.all[name])
}

func (s *series) Querier(int64, int64) (storage.Querier, error) {
	return s, nil
}

func (s *series) Select(
	_ context.Context, _ bool, _ *storage.SelectHints, matchers ...*labels.Matcher,
) storage.SeriesSet {
	found := &set{SeriesSet: storage.NoopSeriesSet()}
	for _, one := range s.kept {
		misses := func(m *labels.Matcher) bool { return !m.Matches(one.Lset.Get(m.Name)) }
		if !slices.ContainsFunc(matchers, misses) {
			found.left = append(found.left, one)
		}
	}
	slices.SortFunc(found.left, func(a, b *storage.SeriesEntry) int { return labels.Compare(a.Lset, b.Lset) })
	return found
}

type set struct {
	storage.SeriesSet
	left []*storage.SeriesEntry
	now  *storage.SeriesEntry
}

func (s *set) Next() bool {
	if len(s.left) == 0 {
		return false
	}
	s.now, s.left = s.left[0], s.left[1:]
	return true
}

func (s *set) At() storage.Series {
	return s.now
}

type sample struct {
	at    int64
	value float64
}

func (s sample) T() int64                      { return s.at }
func (s sample) ST() int64                     { return 0 }
func (s sample) F() float64                    { return s.value }
func (s sample) H() *histogram.Histogram       { return nil }
func (s sample) FH() *histogram.FloatHistogram { return nil }
func (s sample) Type() chunkenc.ValueType      { return chunkenc.ValFloat }
func (s sample) Copy() chunks.Sample           { return s }
