// Command alerts implements the subset of `promtool test rules` that the alert tests need. It evaluates
// alerting rules over synthetic series, minute by minute, and compares PromQL queries over those series and
// ALERTS with the expected results.
//
// The query engine, parsers and rule validation are Prometheus' own. promtool itself takes minutes to build
// because it links the clients of four clouds, Kubernetes and a database. The long tests run promtool to
// confirm that both programs agree.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"
)

// document is the subset of promtool's test file format that the tests use. Unknown fields are rejected.
type document struct {
	RuleFiles          []string       `yaml:"rule_files"`
	EvaluationInterval model.Duration `yaml:"evaluation_interval"`
	Tests              []test         `yaml:"tests"`
}

type test struct {
	Name        string         `yaml:"name"`
	Interval    model.Duration `yaml:"interval"`
	InputSeries []input        `yaml:"input_series"`
	Expressions []expression   `yaml:"promql_expr_test"`
}

type input struct {
	Series string `yaml:"series"`
	Values string `yaml:"values"`
}

type expression struct {
	Expr     string         `yaml:"expr"`
	EvalTime model.Duration `yaml:"eval_time"`
	Expected []expected     `yaml:"exp_samples"`
}

type expected struct {
	Labels string  `yaml:"labels"`
	Value  float64 `yaml:"value"`
}

var language = parser.NewParser(parser.Options{})

func main() {
	if len(os.Args) != 4 || os.Args[2] != "rules" || (os.Args[1] != "test" && os.Args[1] != "check") {
		fmt.Fprintln(os.Stderr, "usage: alerts test rules FILE, or alerts check rules FILE, as with promtool")
		os.Exit(2)
	}
	var err error
	if os.Args[1] == "check" {
		_, err = readRules(os.Args[3])
	} else {
		err = run(os.Args[3])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func readRules(path string) ([]rulefmt.RuleGroup, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	found, problems := rulefmt.Parse(content, false, model.UTF8Validation, language, slog.Default())
	if len(problems) > 0 {
		return nil, fmt.Errorf("%s: %w", path, errors.Join(problems...))
	}
	return found.Groups, nil
}

func run(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	decoder := yaml.NewDecoder(file)
	decoder.KnownFields(true)
	var found document
	if err := decoder.Decode(&found); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if found.EvaluationInterval <= 0 {
		return fmt.Errorf("%s: evaluation_interval must be more than 0", path)
	}
	var groups []rulefmt.RuleGroup
	for _, name := range found.RuleFiles {
		more, err := readRules(name)
		if err != nil {
			return err
		}
		groups = append(groups, more...)
	}
	var problems []error
	for _, each := range found.Tests {
		if err := each.run(groups, time.Duration(found.EvaluationInterval)); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", each.Name, err))
		}
	}
	return errors.Join(problems...)
}

func (t *test) run(groups []rulefmt.RuleGroup, interval time.Duration) error {
	kept := newSeries()
	for _, each := range t.InputSeries {
		metric, values, err := language.ParseSeriesDesc(each.Series + " " + each.Values)
		if err != nil {
			return err
		}
		for number, value := range values {
			if value.Histogram != nil {
				return fmt.Errorf("%s: native histograms are for promtool", each.Series)
			}
			if !value.Omitted {
				kept.add(metric, int64(number)*time.Duration(t.Interval).Milliseconds(), value.Value)
			}
		}
	}
	ask := questions(kept, interval)
	var last time.Duration
	for _, each := range t.Expressions {
		last = max(last, time.Duration(each.EvalTime))
	}
	rules, err := alertsOf(groups)
	if err != nil {
		return err
	}
	for at := time.Duration(0); at <= last; at += interval {
		for _, rule := range rules {
			if err := rule.evaluate(at, ask, kept); err != nil {
				return fmt.Errorf("%s after %s: %w", rule.name, at, err)
			}
		}
	}
	var problems []error
	for _, each := range t.Expressions {
		problems = append(problems, each.check(ask))
	}
	return errors.Join(problems...)
}

func (e *expression) check(ask question) error {
	found, err := ask(e.Expr, time.Duration(e.EvalTime))
	if err != nil {
		return fmt.Errorf("%s: %w", e.Expr, err)
	}
	wanted := map[string]float64{}
	for _, each := range e.Expected {
		metric, err := language.ParseMetric(each.Labels)
		if err != nil {
			return fmt.Errorf("%s: %w", each.Labels, err)
		}
		wanted[metric.String()] = each.Value
	}
	same := len(found) == len(wanted)
	for _, sample := range found {
		value, known := wanted[sample.Metric.String()]
		same = same && known && value == sample.F
	}
	if !same {
		return fmt.Errorf("%s after %s is\n  %v\nand should be\n  %v", e.Expr, e.EvalTime, found, wanted)
	}
	return nil
}

// question evaluates an expression at a time offset from the start of the test.
type question func(expression string, at time.Duration) (promql.Vector, error)

func questions(kept *series, interval time.Duration) question {
	engine := promql.NewEngine(promql.EngineOpts{
		MaxSamples:               10_000,
		Timeout:                  100 * time.Second,
		NoStepSubqueryIntervalFn: func(int64) int64 { return interval.Milliseconds() },
		EnableAtModifier:         true,
		EnableNegativeOffset:     true,
		Parser:                   language,
	})
	return func(text string, at time.Duration) (promql.Vector, error) {
		query, err := engine.NewInstantQuery(context.Background(), kept, nil, text, time.UnixMilli(at.Milliseconds()))
		if err != nil {
			return nil, err
		}
		defer query.Close()
		answer := query.Exec(context.Background())
		if answer.Err != nil {
			return nil, answer.Err
		}
		if scalar, ok := answer.Value.(promql.Scalar); ok {
			return promql.Vector{{T: scalar.T, F: scalar.V, Metric: labels.EmptyLabels()}}, nil
		}
		found, err := answer.Vector()
		if err != nil {
			return nil, err
		}
		// Copy the result, because the engine reuses the memory of a closed query.
		return append(promql.Vector(nil), found...), nil
	}
}
