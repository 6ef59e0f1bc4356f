package kubectl

import (
	"errors"
	"strings"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var (
	getOp  = &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: "deployment", Name: "web"}}}
	listOp = &linkv1.Operation{
		Operation: &linkv1.Operation_List{List: &linkv1.List{Kinds: []string{"pod", "service"}}}}
	applyOp  = &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{}}}
	deleteOp = &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "pod"}}}
)

func doneOutcome(failures ...*linkv1.Failure) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: failures}
}

func serverFailure(reason, message string) *linkv1.Failure {
	return &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: reason, Message: message}
}

func TestRender_MatchesKubectl(t *testing.T) {
	withWarnings := doneOutcome()
	withWarnings.Warnings = []string{"policy/v1beta1 PodSecurityPolicy is deprecated", "unknown field \"spec.x\""}
	deleted := doneOutcome()
	deleted.Effects = []*linkv1.Effect{
		{Resource: "deployment.apps", Name: "web", Namespace: "demo", Verb: "deleted"},
		{Resource: "namespace", Name: "demo", Verb: "deleted"},
	}
	deletedAndFailed := doneOutcome(serverFailure("Forbidden", `pods "b" is forbidden`))
	deletedAndFailed.Effects = []*linkv1.Effect{{Resource: "pod", Name: "a", Namespace: "demo", Verb: "deleted"}}
	inContext := serverFailure("NotFound", `deployments.apps "web" not found`)
	inContext.Context = `error when replacing "STDIN"`

	withColon := serverFailure("Conflict", "the object has been modified")
	withColon.Context = `for: "STDIN":`
	withNotes := doneOutcome()
	withNotes.Notes = []string{"first\n", "second"}
	recordedOp := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{ChangeCause: "kubectl"}}}

	for _, test := range []struct {
		name           string
		op             *linkv1.Operation
		outcome        *linkv1.Outcome
		stdout, stderr string
		exit           int
	}{
		{"success", getOp, doneOutcome(), "", "", 0},
		{"warnings do not fail", applyOp, withWarnings, "",
			"Warning: policy/v1beta1 PodSecurityPolicy is deprecated\nWarning: unknown field \"spec.x\"\n", 0},
		{"not found", getOp, doneOutcome(serverFailure("NotFound", `deployments.apps "web" not found`)), "",
			"Error from server (NotFound): deployments.apps \"web\" not found\n", 1},
		{"forbidden", listOp, doneOutcome(serverFailure("Forbidden", `pods is forbidden: User "x" cannot list`)), "",
			"Error from server (Forbidden): pods is forbidden: User \"x\" cannot list\n", 1},
		{"several", listOp, doneOutcome(serverFailure("Forbidden", "pods is forbidden"), serverFailure("Forbidden",
			"services is forbidden")),
			"",
			"Error from server (Forbidden): pods is forbidden\nError from server (Forbidden): services is forbidden\n",
			1},
		{"conflict", applyOp, doneOutcome(serverFailure("Conflict", "Apply failed with 1 conflict: conflict with \"x\"")), "",
			"Error from server (Conflict): Apply failed with 1 conflict: conflict with \"x\"\n", 1},
		{"in context", applyOp, doneOutcome(inContext), "",
			"Error from server (NotFound): error when replacing \"STDIN\": deployments.apps \"web\" not found\n", 1},
		{"context with a colon", applyOp, doneOutcome(withColon), "",
			"Error from server (Conflict): for: \"STDIN\": the object has been modified\n", 1},
		{"notes", applyOp, withNotes, "", "first\nsecond\n", 0},
		{"recorded", recordedOp, doneOutcome(), "",
			"Flag --record has been deprecated, --record will be removed in the future\n", 0},
		{"no reason", getOp, doneOutcome(serverFailure("", "the server is shutting down")), "",
			"Error from server: the server is shutting down\n", 1},
		{"unauthorized", getOp, doneOutcome(serverFailure("Unauthorized", "Unauthorized")), "",
			"error: You must be logged in to the server (Unauthorized)\n", 1},
		{"invalid", applyOp,
			doneOutcome(serverFailure("Invalid",
				"The Service \"web\" is invalid: \n* spec.ports: Required value\n* metadata.name: Invalid value")), "",
			"The Service \"web\" is invalid: \n* spec.ports: Required value\n* metadata.name: Invalid value\n", 1},
		{"invalid among others", applyOp,
			doneOutcome(serverFailure("Invalid", `Service "web" is invalid: spec.ports: Required value`),
				serverFailure("NotFound", `namespaces "x" not found`)), "",
			"Error from server (Invalid): Service \"web\" is invalid: spec.ports: Required value\nError from server (NotFound): namespaces \"x\" not found\n", 1},
		{"unknown kind", getOp, doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_UNKNOWN_KIND, Message: "podPreset"}),
			"", "error: the server doesn't have a resource type \"podPreset\"\n", 1},
		{"unknown kind in a group", getOp,
			doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_UNKNOWN_KIND,
				Message: "CronTab.stable.example.com"}), "",
			"error: the server doesn't have a resource type \"CronTab\" in group \"stable.example.com\"\n", 1},
		{"refused", getOp, doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_UNREACHABLE,
			Message: "dial tcp 10.0.0.1:6443: connect: connection refused"}), "",
			"The connection to the server 10.0.0.1:6443 was refused - did you specify the right host or port?\n", 1},
		{"unreachable", getOp,
			doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_UNREACHABLE,
				Message: "net/http: TLS handshake timeout"}),
			"",
			"Unable to connect to the server: net/http: TLS handshake timeout\n", 1},
		{"client", applyOp, doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT,
			Message: "no objects passed to apply"}), "", "error: no objects passed to apply\n", 1},
		{"client, prefixed", applyOp, doneOutcome(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: "error: no"}),
			"", "error: no\n", 1},
		{"a failure of no known cause", getOp, doneOutcome(&linkv1.Failure{}), "", "error: unknown failure\n", 1},
		{"deleted", deleteOp, deleted,
			"deployment.apps \"web\" deleted from demo namespace\nnamespace \"demo\" deleted\n", "", 0},
		{"deleted in part", deleteOp, deletedAndFailed, "pod \"a\" deleted from demo namespace\n",
			"Error from server (Forbidden): pods \"b\" is forbidden\n", 1},
		{"nothing to delete by selector",
			&linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "pod",
				LabelSelector: "a=b"}}}, doneOutcome(), "No resources found\n", "", 0},
		{"nothing to delete by name, which was ignored",
			&linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "pod", Name: "a"}}},
			doneOutcome(), "", "", 0},
		{"nothing to list is an empty list, not a text", listOp, doneOutcome(), "", "", 0},
		{"not started", applyOp, &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED, Reason: "the agent stops"},
			"", "error: this command was not started: the agent stops\n", 1},
		{"stopped read", getOp, &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED, Reason: "deadline"}, "",
			"error: the operation was canceled before it finished: deadline\n", 1},
		{"stopped mutation", applyOp, &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED, Reason: "deadline"}, "",
			"error: the operation was canceled before it finished: deadline; the cluster may have been changed, so check the resource before you retry\n", 1},
		{"result lost", deleteOp, &linkv1.Outcome{State: linkv1.Outcome_STATE_RESULT_LOST, Reason: "memory"}, "",
			"error: the operation's result was lost: memory; the operation did run, so check the resource before you retry\n", 1},
		{"unknown end", applyOp, &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN, Reason: "the agent restarted"},
			"",
			"error: outcome unknown: the agent restarted; the cluster may have been changed, so check the resource before you retry\n", 1},
		{"unrecognized state", getOp, &linkv1.Outcome{State: 99}, "",
			"error: the operation ended in a state that this bridge does not recognize (99): no reason reported\n", 1},
		{"nothing at all", getOp, nil, "", "error: the operation returned no outcome\n", 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			stdout, stderr, exit := Render(test.op, test.outcome, nil)
			if stdout != test.stdout || stderr != test.stderr || exit != test.exit {
				t.Errorf("got  %q %q %d\nwant %q %q %d", stdout, stderr, exit, test.stdout, test.stderr, test.exit)
			}
		})
	}
}

func TestRender_FormatsBridgeErrorLikeKubectl(t *testing.T) {
	_, stderr, exit := Render(applyOp, nil,
		errors.New(`agent for account "prod-eu" is not connected (last seen 4m12s ago at bridge b1); waited 15s`))
	if want := "error: agent for account \"prod-eu\" is not connected (last seen 4m12s ago at bridge b1); waited 15s\n"; stderr != want || exit != 1 {
		t.Errorf("got %q %d", stderr, exit)
	}
}

func TestErrorMessage_IsEmptyOnlyAfterSuccess(t *testing.T) {
	for name, c := range map[string]struct {
		outcome *linkv1.Outcome
		err     error
	}{
		"success":    {doneOutcome(), nil},
		"error":      {doneOutcome(), errors.New("the output was not written")},
		"failure":    {doneOutcome(&linkv1.Failure{}), nil},
		"unknown":    {&linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN}, nil},
		"no outcome": {nil, nil},
	} {
		if got := ErrorMessage(applyOp, c.outcome, c.err); (got == "") != (name == "success") {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestRender_ReplacesNULInDiagnostics(t *testing.T) {
	outcome := doneOutcome(serverFailure("Invalid", "data[a\x00b]: Invalid value"))
	outcome.Warnings = []string{"unknown field a\x00b"}
	for _, err := range []error{nil, errors.New("a\x00b")} {
		if _, stderr, _ := Render(applyOp, outcome, err); strings.Contains(stderr, "\x00") ||
			!strings.Contains(stderr, `a\x00b`) {
			t.Errorf("got %q", stderr)
		}
	}
}

func TestIsRetryable_OnlyWithoutSideEffects(t *testing.T) {
	outcome := func(s linkv1.Outcome_State) *linkv1.Outcome { return &linkv1.Outcome{State: s} }
	for _, test := range []struct {
		name       string
		mutation   bool
		outcome    *linkv1.Outcome
		notStarted bool
		want       bool
	}{
		{"disconnected agent, read", false, nil, true, true},
		{"disconnected agent, mutation", true, nil, true, true},
		{"ambiguous error", true, nil, false, false},
		{"done read", false, outcome(linkv1.Outcome_STATE_DONE), false, false},
		{"not started mutation", true, outcome(linkv1.Outcome_STATE_NOT_STARTED), false, true},
		{"stopped read", false, outcome(linkv1.Outcome_STATE_CANCELLED), false, true},
		{"stopped mutation", true, outcome(linkv1.Outcome_STATE_CANCELLED), false, false},
		{"lost read", false, outcome(linkv1.Outcome_STATE_RESULT_LOST), false, true},
		{"lost mutation", true, outcome(linkv1.Outcome_STATE_RESULT_LOST), false, false},
		{"unknown mutation", true, outcome(linkv1.Outcome_STATE_UNKNOWN), false, false},
	} {
		if got := IsRetryable(test.mutation, test.outcome, test.notStarted); got != test.want {
			t.Errorf("%s: %v", test.name, got)
		}
	}
}
