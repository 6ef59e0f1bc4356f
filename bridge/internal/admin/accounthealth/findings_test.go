package accounthealth

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// reportsProblem is like reports. The problem summarizes the failures without a code, which get the problem's code.
func reportsProblem(code reasoncode.Code, text string, failures ...*linkv1.ListFailure) condition {
	for _, failure := range failures {
		if i := strings.LastIndex(failure.GetReason(), "; "); i >= 0 {
			failure.Fix = failure.GetReason()[i+len("; "):]
		}
		failure.Summarized = failure.GetReasonCode() == ""
		failure.ReasonCode = cmp.Or(failure.GetReasonCode(), string(code))
	}
	return reports(&linkv1.Facts{Problem: text, ProblemCode: string(code), ListFailures: failures})
}

func kinds(live, pending []string) condition {
	return func(o *Observation) {
		o.KindsLive = live
		o.KindsPending = pending
	}
}

func TestFindings_DependOnlyOnCode(t *testing.T) {
	misleadingText := func(o *Observation) { o.Dynamic.Reason = "no agent 401 Unauthorized" }
	for code, fix := range map[reasoncode.Code]string{
		"Unreachable":          "check that the API server is running",
		"Unauthorized":         "update the account's kubeconfig",
		"Forbidden":            "grant the agent",
		"TLSFailed":            "if the error says that a certificate has expired",
		"InvalidConfiguration": "fix the error in the agent configuration",
		"NoEligibleAgent":      "connect an agent",
		"DeclarationRejected":  "resolve the rejection, correct the name",
		"FromNewerAgent":       "search the agent's log",
	} {
		findings := evaluate(dynamic("FAILED", code), misleadingText).Findings()
		if len(findings) != 1 || findings[0].Code != code || !strings.HasPrefix(findings[0].Fix, fix) {
			t.Errorf("%s: got the findings %v", code, findings)
		}
	}
}

func TestFindings_NameCARotationForDisconnectedAgent(t *testing.T) {
	for _, isRotating := range []bool{false, true} {
		findings := evaluate(goneFor(time.Hour), func(o *Observation) { o.Bridge.IsRotatingCA = isRotating }).Findings()
		if len(findings) != 1 || strings.Contains(findings[0].Fix, "fairlead ca rollback") != isRotating {
			t.Errorf("rotating: %v: got %v", isRotating, findings)
		}
	}
}

func TestFindings_ExplainFixedIDLimit(t *testing.T) {
	findings := evaluate(connected, cacheProblem(reasoncode.ResourcesOmitted)).Findings()
	if len(findings) != 1 {
		t.Fatalf("got %d findings, want 1", len(findings))
	}
	for _, want := range []string{"cannot be raised", "shorter account"} {
		if !strings.Contains(findings[0].Fix, want) {
			t.Errorf("the fix %q lacks %q", findings[0].Fix, want)
		}
	}
}

func TestToProto_NeverCallsFailingKindLive(t *testing.T) {
	for name, c := range map[string]struct {
		failure       *linkv1.ListFailure
		live, pending []string
	}{
		"live kind":    {&linkv1.ListFailure{Type: "pod"}, []string{"service"}, []string{"job"}},
		"pending kind": {&linkv1.ListFailure{Type: "job"}, []string{"pod", "service"}, nil},
		"kind in one namespace": {&linkv1.ListFailure{Type: "pod", Namespace: "a"}, []string{"service"},
			[]string{"job"}},
		"omitted namespace": {&linkv1.ListFailure{Namespace: "a"}, []string{"pod", "service"}, []string{"job"}},
		"everything":        {&linkv1.ListFailure{}, nil, []string{"job", "pod", "service"}},
	} {
		a := evaluate(connected, kinds([]string{"pod", "service"}, []string{"job"}),
			reports(&linkv1.Facts{ListFailures: []*linkv1.ListFailure{c.failure}})).ToProto()
		if !slices.Equal(a.GetKindsLive(), c.live) || !slices.Equal(a.GetKindsPending(), c.pending) {
			t.Errorf("%s: live %v and pending %v, want %v and %v", name, a.GetKindsLive(), a.GetKindsPending(), c.live,
				c.pending)
		}
	}
}

func TestFindings_GroupListFailuresByReason(t *testing.T) {
	const forbidden = "access is forbidden; grant the permission"
	findings := evaluate(connected, reportsProblem(reasoncode.ListFailed, "cannot cache job: the request timed out",
		&linkv1.ListFailure{Type: "ingress", Reason: forbidden, ReasonCode: "Forbidden"},
		&linkv1.ListFailure{Type: "job", Reason: "the request timed out (a; b); check the load"},
		&linkv1.ListFailure{Type: "pod", Namespace: "shop", Reason: forbidden, ReasonCode: "Forbidden"})).Findings()
	var got []problem.Finding
	for _, f := range findings {
		got = append(got, problem.Finding{Level: f.Level, Text: f.Text, Fix: f.Fix})
	}
	want := []problem.Finding{
		{Level: problem.Fault, Text: "cannot cache job: the request timed out (a; b)", Fix: "check the load"},
		{Level: problem.Warning, Text: "cannot list or watch ingress, pod in namespace shop: access is forbidden",
			Fix: "grant the permission"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the findings %v", findings)
	}
}

func TestFindings_ReportUnreachableClusterOnce(t *testing.T) {
	const text = "API server https://example.com is not responding: connection refused"
	findings := evaluate(connected, kinds(nil, []string{"pod"}),
		reportsProblem(reasoncode.Unreachable, text, &linkv1.ListFailure{Reason: text})).Findings()
	if len(findings) != 1 || findings[0].Text != text {
		t.Errorf("got the findings %v, want only the problem", findings)
	}
}

func TestFindings_ReportForbiddenNamespacesOnceWithTheirFix(t *testing.T) {
	const cause = "access is forbidden; the namespace or its RoleBinding may have been deleted"
	const reason, merged = cause + "; restore the namespace", "cannot cache namespaces n2, n3: " + cause
	for name, report := range map[string]condition{
		"some namespaces": reportsProblem(reasoncode.NamespaceForbidden, merged,
			&linkv1.ListFailure{Namespace: "n2", Reason: reason}, &linkv1.ListFailure{Namespace: "n3", Reason: reason}),
		"all namespaces": reportsProblem(reasoncode.NamespaceForbidden, merged, &linkv1.ListFailure{Reason: merged}),
	} {
		findings := evaluate(connected, report).Findings()
		if len(findings) != 1 || findings[0].Level != problem.Fault || findings[0].Text != merged ||
			!strings.HasPrefix(findings[0].Fix, "restore the namespace") {
			t.Errorf("%s: got the findings %v", name, findings)
		}
	}
}

func TestFindings_NameAnExpiredServerCertificate(t *testing.T) {
	findings := evaluate(dynamic("FAILED", reasoncode.TLSFailed)).Findings()
	if fix := findings[0].Fix; !strings.Contains(fix, "renew") {
		t.Errorf("the fix %q does not cover an expired certificate", fix)
	}
}

func TestFindings_NameAnotherInstallationForAnAgentThatReportsAConnection(t *testing.T) {
	fix := evaluate(goneFor(time.Hour)).Findings()[0].Fix
	for _, want := range []string{`"connected to a bridge"`, "DNS", "restart the agent"} {
		if !strings.Contains(fix, want) {
			t.Errorf("the fix %q lacks %q", fix, want)
		}
	}
}
