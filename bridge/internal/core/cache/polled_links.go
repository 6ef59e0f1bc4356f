package cache

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/cats"
)

// LinkPolledRows stores the relationships in the bodies of polled rows as links. Call it before an agent's first write.
//
// The agent replaces those bodies one kind at a time, and can link only the kinds that it has listed. Without these
// links, a ReplicaSet would have no pods in the meantime. The agent's comparison deletes the extra links.
func (w *Writer) LinkPolledRows(ctx context.Context, fence store.Fence) error {
	// Only a poll writes relationships into the row of an application.
	count, err := w.linkRowsOfType(ctx, fence, cats.Applications)
	if store.IsNoTable(err) {
		return nil
	}
	if err != nil || count == 0 {
		return err
	}

	tables, err := w.findAccountTables(ctx, fence.Account)
	if err != nil {
		return err
	}
	for probe, t := range tables {
		// Pods are most of the rows, and views find them through their owners.
		if probe.RelType != "" || t == cats.Applications || t == "pod" {
			continue
		}
		if _, err := w.linkRowsOfType(ctx, fence, t); err != nil {
			return err
		}
	}
	return nil
}

func (w *Writer) linkRowsOfType(ctx context.Context, fence store.Fence, t cats.Type) (count int, err error) {
	rows, err := w.opts.Store.RowHashesOfAccount(ctx, w.rowTable(t), fence.Account)
	if err != nil {
		return 0, err
	}
	rowsByAgent := map[string][]store.Row{} // Several cache threads can have a row with the same ID.
	for _, row := range rows {
		rowsByAgent[row.CachingAgent] = append(rowsByAgent[row.CachingAgent], row)
	}

	var changes []cats.Change
	for _, rows := range rowsByAgent {
		err := w.opts.Store.ReadRowBodies(ctx, w.rowTable(t), rows, func(id string, body []byte) {
			changes = append(changes, linksInBody(id, body)...)
		})
		if err != nil {
			return 0, err
		}
	}

	write := Write{Account: fence.Account, AgentInstance: fence.HolderInstance, Epoch: fence.Epoch}
	for batch := range slices.Chunk(changes, sweepBatchSize) {
		write.Changes = catslink.ChangesToProto(batch)
		if _, err := w.submitAndWait(ctx, w.newTask(write)); err != nil {
			return 0, err
		}
	}
	return len(changes), nil
}

// linksInBody returns a link for each relationship that the agent's body may lack. An invalid row has none.
func linksInBody(id string, body []byte) (changes []cats.Change) {
	var row struct {
		Relationships map[cats.Type][]string `json:"relationships"`
	}
	_, from, err := cats.ParseID(id)
	if err != nil || json.Unmarshal(body, &row) != nil {
		return nil
	}
	if from.Type != cats.Applications {
		delete(row.Relationships, cats.Applications)
		delete(row.Relationships, cats.Clusters)
	}

	for _, ids := range row.Relationships {
		for _, relatedID := range ids {
			if _, to, err := cats.ParseID(relatedID); err == nil {
				changes = append(changes, cats.Change{Kind: cats.PutLink, Link: cats.Link{From: from, To: to}})
			}
		}
	}
	return changes
}
