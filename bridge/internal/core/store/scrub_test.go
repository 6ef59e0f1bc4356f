package store_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const omittedSuffix = " (details omitted: may contain Secret data)"

// insertOldOperations writes rows with the columns of 0.1.0. Each tuple has id, verb, target, outcome, reason, started.
func insertOldOperations(t *testing.T, d *storetest.DB, tuples ...string) {
	t.Helper()
	const rest = ", 'a', TRUE, '', '', '', '', 1, 1, 1)"
	d.Exec(t, `INSERT INTO fairlead_operation (id, verb, target, outcome, reason, started, account, mutation, user,
 execution, bridge, agent, waited_ms, duration_ms, server_ms) VALUES (`+strings.Join(tuples, rest+",(")+rest)
}

// insertLegacyMemberResults writes the problems of a rollout's members as release 0.2.0 did.
func insertLegacyMemberResults(t *testing.T, d *storetest.DB, id string, problems map[string]string) {
	t.Helper()
	var args []any
	for account, problem := range problems {
		args = append(args, id, account, problem)
	}
	d.Exec(t, `INSERT INTO fairlead_group_part (id, account, problem) VALUES (?, ?, ?)`+
		strings.Repeat(", (?, ?, ?)", len(problems)-1), args...)
}

func checkScrubbed(t *testing.T, want int) func(int, error) {
	return func(changed int, err error) {
		t.Helper()
		if changed != want || err != nil {
			t.Errorf("the scrub changed %d rows, want %d: %v", changed, want, err)
		}
	}
}

func TestScrub_RedactsRowsOfOlderBridges(t *testing.T) {
	server := storetest.Start(t)
	for name, test := range map[string]func(*testing.T, *storetest.DB){
		"history":                   testScrubHistory,
		"batches and late rows":     testScrubBatches,
		"journal":                   testScrubJournal,
		"takeover by an old bridge": testScrubTakeover,
	} {
		t.Run(name, func(t *testing.T) { test(t, server.NewMigratedDatabase(t)) })
	}
}

func testScrubHistory(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	insertOldOperations(t, d,
		`'secret', 'patch', 'n/secrets db', 'failed', 'Invalid hunter2', 1`,
		`'several', 'apply', 'n/ConfigMap first', 'failed', ' hunter2', 2`,
		`'dry run', 'rehearsal', 'n/Secret db', 'succeeded', 'hunter2', 3`,
		`'quiet', 'apply', 'n/Secret db', 'succeeded', '', 4`,
		`'frozen', 'apply', 'n/Secret db', 'refused', 'frozen by ada', 5`,
		`'scale', 'scale', 'n/deployment web', 'failed', 'NotFound no such name', 6`)
	must.NoError(t, s.PutOperations(ctx, []store.Operation{{ID: "new", Verb: "apply", Target: "n/Pod a", Mutation: true,
		Outcome: "failed", Reason: "Invalid no image", SecretFree: true}}))
	want := map[string]string{"secret": "Invalid" + omittedSuffix, "several": "Error" + omittedSuffix,
		"dry run": "Warning" + omittedSuffix, "quiet": "", "frozen": "frozen by ada", "scale": "NotFound no such name",
		"new": "Invalid no image"}
	checkReasons := func(list []store.Operation, err error) {
		t.Helper()
		got := map[string]string{}
		for _, o := range list {
			got[o.ID] = o.Reason
		}
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("reasons are %q, want %q: %v", got, want, err)
		}
	}
	checkReasons(s.Operations(ctx, store.OperationFilter{Limit: 100}))
	checkReasons(s.MutatingOperations(ctx, store.OperationFilter{Limit: 100}, store.OperationCursor{}))
	checkScrubbed(t, 3)(s.ScrubOperations(ctx, time.Hour))
	checkScrubbed(t, 0)(s.ScrubOperations(ctx, time.Hour))
	for id, reason := range want {
		if d.CountRows(t, "fairlead_operation", "id = ? AND reason = ?", id, reason) != 1 {
			t.Errorf("operation %q is not stored with the reason %q", id, reason)
		}
	}
}

func testScrubBatches(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	row := func(id int, started time.Duration) string {
		return fmt.Sprintf(`'%d', 'apply', 'Secret db', 'failed', 'Invalid hunter2', %d`, id, started.Milliseconds())
	}
	var rows []string
	for id := range 2500 { // batches end between rows with the same start time
		rows = append(rows, row(id, time.Duration(10+id%3)*time.Hour))
	}
	insertOldOperations(t, d, rows...)
	checkScrubbed(t, len(rows))(s.ScrubOperations(ctx, time.Hour))
	insertOldOperations(t, d, row(-1, 13*time.Hour), row(-2, 11*time.Hour+time.Minute), row(-3, time.Hour))
	checkScrubbed(t, 2)(s.ScrubOperations(ctx, time.Hour))
	checkScrubbed(t, 1)(s.ScrubOperations(ctx, 24*time.Hour))
}

func checkProblems(t *testing.T, s *store.Store, id string, want map[string]string) {
	t.Helper()
	parts, err := s.LegacyMemberResults(t.Context(), id)
	got := map[string]string{}
	for _, p := range parts {
		got[p.Account] = p.ErrorMessage
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("change %s has the problems %q, want %q: %v", id, got, want, err)
	}
}

func testScrubJournal(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	const changes = 120 // more than one batch
	insert := func(id, verb, target string) {
		d.Exec(t, `INSERT INTO fairlead_group_change (id, grp, verb, target, user, execution, bridge, owner, state,
 waves, plan, command, version, began, seen) VALUES (?, 'g', ?, ?, '', '', 'b', 'old', 'stopped', 1, ?, '', 1, 1, 1)`,
			id, verb, target, `{"waves":[["a","b","c"]],"said":"stopped after wave 1:\n  b: hunter2"}`)
		insertLegacyMemberResults(t, d, id,
			map[string]string{"a": "", "b": "Error from server (Forbidden): hunter2", "c": "hunter2"})
	}
	for id := range changes {
		insert(fmt.Sprint(id), "apply", "n/ConfigMap first")
	}
	insert("scale", "scale", "n/deployment web")
	want := map[string]string{"a": "", "b": "Forbidden" + omittedSuffix,
		"c": "Failed or unknown result, check the resource" + omittedSuffix}
	checkProblems(t, s, "0", want)
	if found, err := s.FindRollout(ctx, "0"); err != nil || len(found) != 1 ||
		strings.Contains(found[0].Plan, "hunter2") {
		t.Errorf("the plan is not redacted on read: %+v, %v", found, err)
	}
	checkScrubbed(t, 3*changes)(s.ScrubRollouts(ctx))
	checkScrubbed(t, 0)(s.ScrubRollouts(ctx))
	checkProblems(t, s, "0", want)
	checkProblems(t, s, "scale",
		map[string]string{"a": "", "b": "Error from server (Forbidden): hunter2", "c": "hunter2"})
	plan := `{"said":"stopped after wave 1:\n ` + omittedSuffix + `","waves":[["a","b","c"]]}`
	if n := d.CountRows(t, "fairlead_group_change", "plan = ? AND version = 1 AND seen = 1", plan); n != changes {
		t.Errorf("%d of %d changes have the plan %s", n, changes, plan)
	}
	if n := d.CountRows(t, "fairlead_group_part", "id <> 'scale' AND problem LIKE '%hunter2%'"); n != 0 {
		t.Errorf("%d parts still hold the value", n)
	}
}

func testScrubTakeover(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	must.NoError(t, s.CreateRollout(ctx, store.Rollout{ID: "1", Verb: "apply", Target: "n/Pod a", Owner: "first",
		State: "running", Plan: "{}", EncryptedCommand: []byte{1}}))
	insertLegacyMemberResults(t, d, "1", map[string]string{"a": "Error from server (Gone): x"})
	takeOver := func(from, to string) {
		t.Helper()
		if owned, err := s.TakeOverRollout(ctx, "1", from, to, "b", "running"); !owned || err != nil {
			t.Fatalf("take over from %s: %t, %v", from, owned, err)
		}
	}
	takeOver("first", "second")
	checkScrubbed(t, 0)(s.ScrubRollouts(ctx))
	checkProblems(t, s, "1", map[string]string{"a": "Error from server (Gone): x"})

	d.Exec(t, "UPDATE fairlead_group_change SET owner = 'old'")
	takeOver("old", "third")
	checkProblems(t, s, "1", map[string]string{"a": "Gone" + omittedSuffix})
	checkScrubbed(t, 1)(s.ScrubRollouts(ctx))
}
