package readiness

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestWaits_PrefersTheAnnotationToTheFirstMatchingRule(t *testing.T) {
	policy := Policy{Rules: NewRules(
		Rule{APIGroup: "example.com", Kind: "topic"}, Rule{APIGroup: "*", Kind: "*", Wait: true})}
	for _, c := range []struct {
		apiVersion, kind, annotation string
		want, wantWithoutRules       bool
	}{
		{"example.com/v1", "Queue", "", true, false},
		{"example.com/v1", "Queue", "false", false, false},
		{"example.com/v1", "Queue", "invalid", true, false},
		{"example.com/v1", "Topic", "", false, false},
		{"example.com/v1", "Topic", "true", true, true},
		{"gateway.networking.k8s.io/v1", "Gateway", "true", true, true},
		{"networking.k8s.io/v1", "Ingress", "true", false, false},
		{"v1", "ConfigMap", "true", false, false},
		{"apps/v1", "Deployment", "false", true, true},
	} {
		object := map[string]any{"apiVersion": c.apiVersion, "kind": c.kind}
		if c.annotation != "" {
			object["metadata"] = map[string]any{"annotations": map[string]any{WaitAnnotation: c.annotation}}
		}
		if policy.ShouldWaitFor(object) != c.want ||
			PolicyFunc(nil).For("prod").ShouldWaitFor(object) != c.wantWithoutRules {
			t.Errorf("wrong result for %+v", c)
		}
	}
}

// compileOptional compiles an expression, or returns nil if source is empty.
func compileOptional(t *testing.T, source string) *Expression {
	t.Helper()
	if source == "" {
		return nil
	}
	expression, err := Compile(source)
	must.NoError(t, err)
	return expression
}

func TestAssess_EvaluatesExpressions(t *testing.T) {
	const queue = `{apiVersion: example.com/v1, kind: Queue, metadata: {generation: 2}, spec: {size: 3}, extra: {a: 1},
  status: {observedGeneration: %d, phase: Up, message: all good, size: 2, items: [%s]}}`
	items := strings.Repeat("1,", 100)
	for _, c := range []struct {
		healthy, failed string
		stale           bool
		want            health.State
		reason          string
	}{
		{healthy: "status.phase == 'Up' && kind == 'Queue' && self.extra.a == 1", want: health.Healthy},
		{healthy: "status.size == spec.size - 1 && status.size < 2.5", want: health.Healthy},
		{healthy: "status.phase == 'Down'", reason: `"healthy" expression (status.phase == 'Down') is false: phase is Up: all good`},
		{healthy: "true", failed: "true", want: health.Failed, reason: `"failed" expression (true) is true: phase is Up`},
		{healthy: "true", failed: "true", stale: true, reason: notObservedReason},
		{failed: "status.?error.orValue('') != '' || status.?size.orValue(0) > 1 && spec.size > 0", want: health.Failed,
			reason: "is true: status.size is 2: phase is Up"},
		{healthy: "self.status.size > 5 || size(status.items) == 0", reason: "is false: status.size is 2: phase is Up"},
		{failed: "false", reason: "no Ready condition"},
		{healthy: "status.ready", reason: `cannot evaluate the rule's "healthy" expression: no such key: ready`},
		{healthy: "true", failed: "status.error != ''", reason: `"failed" expression: no such key: error`},
		{healthy: "true", failed: "status.?error.orValue('') != ''", want: health.Healthy},
		{healthy: "status.phase", reason: "the result has type string instead of bool"},
		{healthy: "status.items.all(a, status.items.all(b, status.items.all(c, a == c))) || true",
			reason: "cost limit of 100000 exceeded"},
	} {
		observed := 2
		if c.stale {
			observed = 1
		}
		policy := Policy{Rules: NewRules(Rule{APIGroup: "example.com", Kind: "Queue", Wait: true,
			Healthy: compileOptional(t, c.healthy), Failed: compileOptional(t, c.failed)})}
		got := policy.Assess(parseObject(t, fmt.Sprintf(queue, observed, items)), nil)
		if got.State != c.want || !strings.Contains(got.Reason, c.reason) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestExpression_AcceptsEveryNumberType(t *testing.T) {
	expression := compileOptional(t, "status.count + 1 == 3")
	for _, count := range []any{2, int64(2), 2.0, json.Number("2")} {
		got, err := expression.evaluate(newVariables(map[string]any{"status": map[string]any{"count": count}}))
		if !got || err != nil {
			t.Errorf("%T: got %t, %v", count, got, err)
		}
	}
}

func TestCompile_ReportsPositionAndFix(t *testing.T) {
	for source, want := range map[string]string{
		"true &&\n  staus.ready":    "line 2, column 3: undeclared reference to 'staus' (did you mean 'status'?)",
		"status.phase == Ready":     "line 1, column 17: undeclared reference to 'Ready'; put text in quotes",
		"status.phase = 'Ready'":    "line 1, column 14: Syntax error",
		"status.a.matches('(')":     "invalid matches argument",
		"size(status.items)":        "the result has type int; write a condition",
		" ":                         "expression is empty",
		strings.Repeat("(", 1000):   "recursion",
		strings.Repeat("1", 10_000): "shorten it to at most 4096",
	} {
		if _, err := Compile(source); err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 800 {
			t.Errorf("%.40q: got %v, want %q", source, err, want)
		}
	}
}

func TestAssess_ShowsTheErrorThatAnExpressionTested(t *testing.T) {
	policy := Policy{Rules: NewRules(Rule{APIGroup: "*", Kind: "*", Wait: true,
		Failed: compileOptional(t, "status.?error.orValue('') != ''")})}
	got := policy.Assess(map[string]any{"apiVersion": "example.com/v1", "kind": "Database",
		"status": map[string]any{"phase": "Broken", "error": "disk full"}}, nil)
	if !strings.HasSuffix(got.Reason, `is true: status.error is "disk full": phase is Broken`) {
		t.Errorf("got the reason %q", got.Reason)
	}
}
