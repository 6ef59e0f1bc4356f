package link

import (
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestLink_SyncsInventoryAndRunsOperation(t *testing.T) {
	w := newWorld(1)
	b := w.addBridge("b", nil, OperationsConfig{})
	n := w.addAgent("a", []string{"prod"}, nil)
	for _, name := range []string{"alpha", "beta", "bravo"} {
		w.clusters["prod"].put(name)
	}
	w.hooks.onNote = func(node string, n Note) { t.Log(node, n) }
	n.connect(b)
	w.runUntilIdle()
	w.advanceTime(3 * time.Second)
	if d := w.db.diff(w.clusters["prod"]); d != "" {
		t.Fatal(d)
	}
	w.clusters["prod"].delete("alpha")
	w.clusters["prod"].put("beta")
	w.runUntilIdle()
	if d := w.db.diff(w.clusters["prod"]); d != "" {
		t.Fatal(d)
	}
	// The next periodic check repairs the tables.
	clear(w.db.ensureTables("prod").groups[podGroup])
	w.db.ensureTables("prod").ensureGroup(linkGroup)["stale"] = 0
	w.advanceTime(10 * time.Minute)
	if d := w.db.diff(w.clusters["prod"]); d != "" {
		t.Fatal(d)
	}
	if err := b.ops.Submit(w.now, Request{ID: "op1", Account: "prod", Operation: &linkv1.Operation{}, Mutation: true,
		Deadline: w.now.Add(time.Minute)}); err != nil {
		t.Fatal(err)
	}
	w.runUntilIdle()
	if got := b.results["op1"].Outcome.GetState(); got != linkv1.Outcome_STATE_DONE ||
		b.outputs["op1"] != "part1 part2 part3 " || w.effects["op1"] != 1 {
		t.Fatal(got, b.outputs["op1"], w.effects)
	}
}
