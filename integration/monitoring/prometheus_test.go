package monitoring_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/promqltest"
	"github.com/prometheus/prometheus/rules"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/teststorage"
)

// scrapeInterval is the simulated time between two scrapes and rule evaluations.
const scrapeInterval = 30 * time.Second

// target is a scrape target.
type target struct {
	job, instance, url string
}

// prometheus combines Prometheus's storage, parser, engine and rules, without its scheduler. It scrapes real targets.
// Its clock is the real time plus an offset, so that tests do not have to wait for a rule's "for" duration.
type prometheus struct {
	t           *testing.T
	targets     []target
	storage     *teststorage.TestStorage
	engine      *promql.Engine
	rules       []*rules.AlertingRule
	clockOffset time.Duration
	lastScrape  time.Time
	// series has each target's series from its last scrape, so that missing series can be marked stale.
	series map[target]map[uint64]labels.Labels
	// alerts has the active alerts of the last evaluation: true if firing, false if pending.
	alerts map[string]bool
}

func newPrometheus(t *testing.T, targets ...target) *prometheus {
	t.Helper()
	return &prometheus{t: t, targets: targets, storage: teststorage.New(t),
		engine: promqltest.NewTestEngine(t, false, 5*time.Minute, 10_000_000),
		rules:  loadRules(t), series: map[target]map[uint64]labels.Labels{}, alerts: map[string]bool{}}
}

// advance moves the clock forward by one scrape interval and scrapes.
func (p *prometheus) advance() {
	p.t.Helper()
	p.clockOffset += scrapeInterval
	p.scrape()
}

// scrape scrapes all targets now and evaluates the rules.
func (p *prometheus) scrape() {
	p.t.Helper()
	// Each scrape needs a unique timestamp.
	now := time.Now().Add(p.clockOffset).Truncate(time.Millisecond)
	if !now.After(p.lastScrape) {
		now = p.lastScrape.Add(time.Millisecond)
	}
	p.lastScrape = now
	type page struct {
		content []byte
		format  string
		err     error
	}
	pages := make([]chan page, len(p.targets))
	for i, target := range p.targets {
		pages[i] = make(chan page, 1)
		go func() {
			content, format, err := fetchMetrics(p.t.Context(), target.url)
			pages[i] <- page{content, format, err}
		}()
	}
	appender := p.storage.Appender(p.t.Context())
	for i, target := range p.targets {
		got := <-pages[i]
		up := 1.0
		if got.err != nil {
			up = 0
		}
		p.append(appender, target, now, got.content, got.format)
		if _, err := appender.Append(0, labels.FromStrings("__name__", "up", "job", target.job,
			"instance", target.instance), now.UnixMilli(), up); err != nil {
			p.t.Fatal(err)
		}
	}
	if err := appender.Commit(); err != nil {
		p.t.Fatal(err)
	}
	p.evaluate(now)
}

// fetchMetrics fetches a metrics page, with Prometheus's default timeout of ten seconds.
func fetchMetrics(ctx context.Context, url string) (content []byte, format string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, "", errors.New(response.Status)
	}
	content, err = io.ReadAll(response.Body)
	return content, response.Header.Get("Content-Type"), err
}

// append stores the samples of a page, and marks the target's series that have disappeared as stale.
func (p *prometheus) append(appender storage.Appender, from target, now time.Time, content []byte, format string) {
	p.t.Helper()
	seen := map[uint64]labels.Labels{}
	if len(content) > 0 {
		parser, err := textparse.New(content, format, labels.NewSymbolTable(), textparse.ParserOptions{})
		if err != nil {
			p.t.Fatalf("%s: %v", from.url, err)
		}
		for {
			entry, err := parser.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				p.t.Fatalf("%s: %v", from.url, err)
			}
			if entry != textparse.EntrySeries {
				continue
			}
			var series labels.Labels
			parser.Labels(&series)
			_, _, v := parser.Series()
			series = labels.NewBuilder(series).Set("job", from.job).Set("instance", from.instance).Labels()
			seen[series.Hash()] = series
			if _, err := appender.Append(0, series, now.UnixMilli(), v); err != nil {
				p.t.Fatalf("%s: %s: %v", from.url, series, err)
			}
		}
	}
	for hash, series := range p.series[from] {
		if _, ok := seen[hash]; !ok {
			if _, err := appender.Append(0, series, now.UnixMilli(), math.Float64frombits(value.StaleNaN)); err != nil {
				p.t.Fatal(err)
			}
		}
	}
	p.series[from] = seen
}

func (p *prometheus) evaluate(now time.Time) {
	p.t.Helper()
	query := rules.EngineQueryFunc(p.engine, p.storage)
	p.alerts = map[string]bool{}
	for _, rule := range p.rules {
		if _, err := rule.Eval(p.t.Context(), 0, now, query, &url.URL{}, 0); err != nil {
			p.t.Fatalf("%s: %v", rule.Name(), err)
		}
		for _, a := range rule.ActiveAlerts() {
			p.alerts[rule.Name()] = p.alerts[rule.Name()] || a.State == rules.StateFiring
			expectValidAnnotations(p.t, rule.Name(), a)
		}
	}
}

// expectValidAnnotations checks that an alert's annotation templates expanded without errors.
func expectValidAnnotations(t *testing.T, name string, a *rules.Alert) {
	t.Helper()
	for _, text := range []string{"summary", "description"} {
		if annotation := a.Annotations.Get(text); annotation == "" || containsAny(annotation, "<error", "<no value>") {
			t.Errorf("%s: %s: %q", name, text, annotation)
		}
	}
}

// firing returns the names of the firing alerts.
func (p *prometheus) firing() []string {
	var names []string
	for name, fires := range p.alerts {
		if fires {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// query evaluates an instant query at the time of the last scrape.
func (p *prometheus) query(query string) (promql.Vector, error) {
	q, err := p.engine.NewInstantQuery(p.t.Context(), p.storage, nil, query, p.lastScrape)
	if err != nil {
		return nil, err
	}
	defer q.Close()
	result := q.Exec(p.t.Context())
	if result.Err != nil {
		return nil, result.Err
	}
	switch v := result.Value.(type) {
	case promql.Vector:
		return slices.Clone(v), nil
	case promql.Scalar:
		return promql.Vector{{F: v.V, T: v.T}}, nil
	default:
		return nil, fmt.Errorf("%q is a %s", query, result.Value.Type())
	}
}
