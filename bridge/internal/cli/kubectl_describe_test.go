package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// handleDescribeReads is a fake cluster with two pods, a Secret, and a node whose events cannot be read.
func handleDescribeReads(start *linkv1.Start) (string, *linkv1.Failure) {
	pod := func(name string) string {
		return `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"` + name + `","namespace":"shop",
 "managedFields":[{"manager":"kubelet"}]},"status":{"phase":"Pending"}}`
	}
	list := func(items ...string) string {
		return `{"apiVersion":"v1","kind":"List","items":[` + strings.Join(items, ",") + `]}`
	}
	const secret = `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"login","namespace":"shop"},
 "data":{"password":"aHVudGVyMg=="}}`
	const event = `{"apiVersion":"v1","kind":"Event","type":"Warning","reason":%q,"count":%d,"lastTimestamp":%q,
 "source":{"component":"kubelet"},"message":"first\nsecond\u001b[2J"}`
	hoursAgo := func(n time.Duration) string { return time.Now().Add(-n * time.Hour).Format(time.RFC3339) }

	op := start.GetOperation()
	switch op.GetGet().GetName() {
	case "web":
		return pod("web"), nil
	case "login":
		return secret, nil
	case "node-1":
		return `{"apiVersion":"v1","kind":"Node","metadata":{"name":"node-1"}}`, nil
	case "gone":
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "NotFound", Code: 404, Message: "gone"}
	}
	switch l := op.GetList(); {
	case l.GetAllNamespaces():
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Forbidden", Code: 403, Message: "no"}
	case l.GetNamespace() != "shop":
		return list(), nil
	case l.GetFieldSelector() == "involvedObject.name=web,involvedObject.kind=Pod":
		return list(fmt.Sprintf(event, "BackOff", 7, hoursAgo(10)), fmt.Sprintf(event, "Failed", 1, hoursAgo(20))), nil
	case l.GetKinds()[0] == "pods":
		return list(pod("web"), pod("api")), nil
	case l.GetKinds()[0] == "secrets":
		return list(secret), nil
	}
	return list(), nil
}

func TestKubectl_DescribesResourcesWithTheirEvents(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.bridge.ConnectAgent(bridgetest.NewHello("agent", "shop-1")).HandleOperations(handleDescribeReads)
	f.await("account show shop-1", "CONNECTION     Connected")
	for line, want := range map[string]string{
		"describe pod web -n shop": `^apiVersion: v1\nkind: Pod\nmetadata:\n  name: web\n  namespace: shop\n` +
			`status:\n  phase: Pending\nEvents:\nTYPE +REASON +AGE +FROM +MESSAGE\n` +
			`Warning +Failed +\d+h +kubelet +first[^\n\x1b]+\nWarning +BackOff +\d+h \(x7\) [^\n\x1b]+\n\n$`,
		"-n shop describe pods":     `(?s)name: web.*BackOff.*name: api.*Events: <none>`,
		"-n describe describe pods": `^No resources found\n$`,
	} {
		expectMatch(t, "kubectl shop-1 -- "+line, false, want)
	}
	for _, target := range []string{"secret/login", "secrets"} {
		out, code := runCLI(t, "kubectl shop-1 -- describe -n shop "+target)
		if code != 0 || !strings.Contains(out, "password:") || strings.Contains(out, "aHVudGVyMg") {
			t.Errorf("%s: got exit code %d and %q, want only the Secret's keys", target, code, out)
		}
	}
	expectOutput(t, "kubectl shop-1 -- describe node node-1", 1, "name: node-1", "Forbidden", "Events: <unknown>")
	expectOutput(t, "kubectl shop-1 -- describe pod gone", 1, "NotFound")
	expectOutput(t, "kubectl shop-1 -- describe pod web -o json", cmdutil.ExitFailed, "-o is not supported")
	expectOutput(t, "kubectl shops -- describe pod web", cmdutil.ExitUsage, "specify one of its members")
}

func TestKubectl_UsageErrorsNameDescribe(t *testing.T) {
	t.Parallel()
	newGroupFixture(t)
	const flags = "(describe supports --all-namespaces --field-selector --namespace --record "
	for line, want := range map[string]string{
		"describe pod web --show-events=false": flags,
		"describe --help":                      flags,
		"describe -f web.yml --bogus":          flags,
		"describe":                             "type of resource to describe.",
		"describe pods,services web":           "describe: a name can be combined with only one kind",
		"describe pods,":                       "describe: empty kind",
		"descibe pods":                         "delete, describe, get",
		"exec web":                             "delete, describe, get",
		"-n shop":                              "delete, describe, get",
	} {
		expectOutput(t, "kubectl shop-1 -- "+line, cmdutil.ExitFailed, want)
	}
}
