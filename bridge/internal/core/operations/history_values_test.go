package operations

import (
	"log/slog"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestHistory_StoresNoManifestValues(t *testing.T) {
	const manifest = `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"shop","annotations":{"name":"hunter2"}},
		"spec":{"containers":[{"image":"nginx","args":["--key=swordfish"],"env":[{"name":"PORT","value":8080}]}]}}`
	const forbidden = `pods "shop" is forbidden: image nginx needs the label {"owner"}`
	apply := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: []byte(manifest)}}}
	dryRun := &linkv1.Operation{Operation: &linkv1.Operation_Rehearsal{Rehearsal: &linkv1.Rehearsal{Operation: apply}}}
	storedReason := func(op *linkv1.Operation, outcome *linkv1.Outcome) string {
		outcome.State = linkv1.Outcome_STATE_DONE
		record := operationRecord{ctx: t.Context(), mutation: op == apply, outcome: outcome}
		record.setDescription(op)
		h := NewHistory(nil, "bridge", time.Hour, slog.New(slog.DiscardHandler))
		h.recordEnd(record)
		return h.queue.fillBatch(nil)[0].row.Reason
	}

	notFound := &linkv1.Outcome{Failures: []*linkv1.Failure{{Reason: "NotFound", Message: "no pod"}}}
	if got := storedReason(newGet("x"), notFound); got != "NotFound no pod" {
		t.Errorf("failure of a read: got %q", got)
	}

	for _, c := range []struct{ message, want string }{
		{`patch: Invalid value: "map[metadata:map[annotations:map[a:live]]]": cannot convert int64 to string`,
			`patch: Invalid value: (omitted): cannot convert int64 to string`},
		{`patch: Invalid value: "{\"metadata\":{\"a\":\"live\"}}": json: cannot unmarshal number`,
			`patch: Invalid value: (omitted): json: cannot unmarshal number`},
		{`spec.template: Invalid value: core.PodTemplateSpec{Name:"live"}: field is immutable`,
			`spec.template: Invalid value: (omitted): field is immutable`},
		{`spec.dnsPolicy: Unsupported value: "x": supported values: "None"`,
			`spec.dnsPolicy: Unsupported value: (omitted): supported values: "None"`},
		{"may not change fields\n@@ -1,2 +1,2 @@\n- \"Value\": \"live\"", "may not change fields (omitted)"},
		{"denied hunter2, --key=swordfish and PORT=8080", "denied (omitted), (omitted) and PORT=(omitted)"},
		{forbidden, forbidden},
	} {
		for _, op := range []*linkv1.Operation{apply, dryRun} {
			failures := []*linkv1.Failure{{Reason: "Invalid", Message: c.message}}
			if got := storedReason(op, &linkv1.Outcome{Failures: failures}); got != "Invalid "+c.want {
				t.Errorf("failure of %s: got %q, want %q", Verb(op), got, c.want)
			}
			if got := storedReason(op, &linkv1.Outcome{Warnings: []string{c.message}}); got != c.want {
				t.Errorf("warning of %s: got %q, want %q", Verb(op), got, c.want)
			}
		}
	}
}
