package operations

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func newApply(manifests string) *linkv1.Operation {
	return &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: []byte(manifests)}}}
}

func TestHistory_StoresNoClusterMessageForSecrets(t *testing.T) {
	t.Parallel()
	const omitted = "(details omitted: may contain Secret data)"
	d := storetest.Migrated(t)
	w := newFixture(t, d, 0)
	agent := w.connect("s", "i", "a")
	failure := func(reason string) *linkv1.Outcome {
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
			Cause: linkv1.Failure_CAUSE_SERVER, Reason: reason, Message: `patch: Invalid value: "hunter2"`}}}
	}
	secret := newApply(`{"kind":"Secret"}`)
	dryRun := &linkv1.Operation{Operation: &linkv1.Operation_Rehearsal{Rehearsal: &linkv1.Rehearsal{Operation: secret}}}
	var want []string
	for _, c := range []struct {
		op      *linkv1.Operation
		outcome *linkv1.Outcome
		stored  string
	}{
		{secret, failure("Invalid"), "Invalid " + omitted},
		{secret, failure("hunter2"), "Error " + omitted},
		{secret, &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Warnings: []string{"hunter2"}},
			"Warning " + omitted},
		{secret, &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED, Reason: "timeout"}, "timeout"},
		{dryRun, failure("Forbidden"), "Forbidden " + omitted},
		{newApply("kind: ConfigMap\n---\nkind: Secret\n"), failure("Conflict"), "Conflict " + omitted},
		{newApply(`{"kind":"ConfigMap"}`), failure("Invalid"), `Invalid patch: Invalid value: (omitted)`},
	} {
		ended := w.runAsync(t.Context(), "a", c.op, call.Options{IsMutation: c.op != dryRun}, io.Discard)
		id, _ := agent.expectStart("the operation")
		agent.sendOutcome(id, c.outcome)
		got := must.Receive(t, waitTimeout, "the operation", ended).outcome
		if len(got.GetFailures()) > 0 && got.GetFailures()[0].GetMessage() != `patch: Invalid value: "hunter2"` {
			t.Errorf("the caller got %v, want the cluster's message", got)
		}
		want = append(want, c.stored)
	}
	must.Eventually(t, waitTimeout, "all operations are stored", func() bool {
		return d.CountRows(t, "fairlead_operation", "outcome <> 'running'") == len(want)
	})
	rows, err := w.store.Operations(t.Context(), store.OperationFilter{Limit: 100})
	must.NoError(t, err)
	var listed []string
	for _, row := range rows {
		listed = append(listed, row.Reason)
	}
	slices.Sort(want)
	stored := d.QueryStrings(t, "SELECT reason FROM fairlead_operation")
	for source, got := range map[string][]string{"stored": stored, "listed": listed} {
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s reasons are %q, want %q", source, got, want)
		}
	}
}

func testOutcomeOmitsSecretValues(t *testing.T, d *storetest.DB) {
	const message = "the policy rejects hunter2-password"
	w := newFixture(t, d, 0)
	agent := w.connect("s", "i", "a")
	for kind, keepsValue := range map[string]bool{"Secret": false, "ConfigMap": true} {
		op := newApply(`{"kind":"` + kind + `","data":{"password":"hunter2-password"}}`)
		for _, outcome := range []*linkv1.Outcome{
			{Failures: []*linkv1.Failure{{Message: message}}},
			{Warnings: []string{message}},
			{Notes: []string{message}},
		} {
			outcome.State = linkv1.Outcome_STATE_DONE
			ended := w.runAsync(t.Context(), "a", op, asMutation, io.Discard)
			id, _ := agent.expectStart("the operation")
			agent.sendOutcome(id, outcome)
			got := must.Receive(t, waitTimeout, "the operation", ended).outcome.String()
			if strings.Contains(got, "hunter2") != keepsValue || !strings.Contains(got, "the policy rejects") {
				t.Errorf("%s: the caller got %s", kind, got)
			}
		}
	}
}

func TestStripManifestExcerpt_RemovesQuotedPayloads(t *testing.T) {
	for _, message := range []string{
		`unable to parse "hunter2": invalid JSON`,
		"error found in #10 byte of ...|hunter2|...",
		"error when applying patch:\nhunter2\nfor: conflict",
	} {
		if got := stripManifestExcerpt(message); strings.Contains(got, "hunter2") {
			t.Errorf("got %q, which quotes the payload", got)
		}
	}
}

func TestDigest_OmitsPayloadsThatMayHoldSecrets(t *testing.T) {
	for _, op := range []*linkv1.Operation{
		newApply(`{"kind":"SecretList","items":[{"data":{}}]}`),
		newApply("kind: !!str Secret"),
		newApply(`{"stringData":{"password":"hunter2"}}`),
	} {
		if mutationDigest(op) != nil {
			t.Errorf("%v has a digest, which allows guessing its content", op)
		}
	}
	remove := &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "secret", Name: "s"}}}
	if mutationDigest(remove) == nil {
		t.Error("a delete carries no data and needs a digest")
	}
}
