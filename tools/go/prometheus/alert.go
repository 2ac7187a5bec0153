package main

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/model/value"
)

// alert is one alerting rule and the state of its instances.
type alert struct {
	name    string
	expr    string
	hold    time.Duration
	labels  map[string]string
	since   map[string]time.Duration
	written map[string]labels.Labels
}

func alertsOf(groups []rulefmt.RuleGroup) ([]*alert, error) {
	var found []*alert
	for _, group := range groups {
		for _, rule := range group.Rules {
			if rule.Alert == "" || rule.KeepFiringFor != 0 {
				return nil, fmt.Errorf("%s%s: rules that record and keep_firing_for are for promtool", rule.Alert, rule.Record)
			}
			for name, text := range rule.Labels {
				if strings.Contains(text, "{{") {
					return nil, fmt.Errorf("%s: label %s is a template, which is for promtool", rule.Alert, name)
				}
			}
			found = append(found, &alert{
				name:   rule.Alert,
				expr:   rule.Expr,
				hold:   time.Duration(rule.For),
				labels: rule.Labels,
				since:  map[string]time.Duration{},
			})
		}
	}
	return found, nil
}

// evaluate runs the rule once and records the result in the ALERTS series.
//
// An instance is pending from the first evaluation that returns it, and fires once it has been returned for
// the rule's `for` duration. An evaluation that does not return it resets it. A series that ends is marked as
// stale, because queries would otherwise return it for another five minutes.
func (a *alert) evaluate(at time.Duration, ask question, kept *series) error {
	found, err := ask(a.expr, at)
	if err != nil {
		return err
	}
	since, written := map[string]time.Duration{}, map[string]labels.Labels{}
	for _, sample := range found {
		builder := labels.NewBuilder(sample.Metric)
		for name, text := range a.labels {
			builder.Set(name, text)
		}
		builder.Set(labels.MetricName, "ALERTS").Set(labels.AlertName, a.name)
		instance := builder.Labels().String()
		if _, twice := since[instance]; twice {
			return fmt.Errorf("two instances have the labels %s", instance)
		}
		begin, known := a.since[instance]
		if !known {
			begin = at
		}
		since[instance] = begin
		state := "pending"
		if at-begin >= a.hold {
			state = "firing"
		}
		series := builder.Set("alertstate", state).Labels()
		written[series.String()] = series
		kept.add(series, at.Milliseconds(), 1)
	}
	for name, series := range a.written {
		if _, there := written[name]; !there {
			kept.add(series, at.Milliseconds(), math.Float64frombits(value.StaleNaN))
		}
	}
	a.since, a.written = since, written
	return nil
}
