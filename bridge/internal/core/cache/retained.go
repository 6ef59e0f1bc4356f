package cache

import (
	"context"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
)

// This file passes an account's rows to Clouddriver's built-in provider, so that its views are never empty.
//
// Polls alone would leave stale data. They never delete the agent's links, because Clouddriver keeps relationships in
// the bodies. They skip a kind without objects. With several cache threads, they write their rows next to the agent's.

// RetainRows fences an account's agent, and marks its rows so that SweepRetainedRows can tell them from polled rows.
func (w *Writer) RetainRows(ctx context.Context, account string) error {
	if _, _, err := w.opts.Store.Attach(ctx, account, "", 0); err != nil {
		return err
	}
	w.invalidateLayout()
	tables, err := w.findAccountTables(ctx, account)
	if err != nil {
		return err
	}

	for probe := range tables {
		if probe.RelType != "" {
			continue
		}
		rows, err := w.opts.Store.RowHashesOfAccount(ctx, probe.Table, account)
		if err != nil {
			return err
		}
		if err := w.opts.Store.RetainRows(ctx, probe.Table, account, rows); err != nil {
			return err
		}
	}
	return nil
}

// RetainedSweep is the state of an account's cache after SweepRetainedRows.
type RetainedSweep struct {
	// PolledRows counts the rows that Clouddriver has written.
	PolledRows int
	// IsComplete is true if none of the agent's rows and links remain.
	IsComplete bool
}

// SweepRetainedRows deletes the agent's rows and links in the namespaces that Clouddriver has polled. previous is the
// result of the previous call. Nothing is deleted while the number of polled rows changes, because a poll is not
// atomic.
func (w *Writer) SweepRetainedRows(ctx context.Context, fence store.Fence, previous RetainedSweep) (RetainedSweep,
	error) {
	found, err := w.findRetainedItems(ctx, fence.Account)
	if err != nil {
		return previous, err
	}
	result := RetainedSweep{PolledRows: found.polledRows}
	if result.PolledRows != previous.PolledRows {
		return result, nil
	}

	replaced, isComplete := found.replacedItems()
	if isComplete {
		result.IsComplete = true
		return result, w.DeleteRetainedRows(ctx, fence)
	}
	_, err = w.deleteItems(ctx, fence, replaced)
	return result, err
}

// DeleteRetainedRows deletes all of the agent's rows and links, and keeps what Clouddriver has written.
func (w *Writer) DeleteRetainedRows(ctx context.Context, fence store.Fence) error {
	found, err := w.findRetainedItems(ctx, fence.Account)
	if err != nil {
		return err
	}
	for _, items := range found.itemsByScope {
		if _, err := w.deleteItems(ctx, fence, items); err != nil {
			return err
		}
	}
	return w.opts.Store.DeleteRevisions(ctx, fence)
}

// pollScope is a part of an account that a single caching agent polls.
type pollScope struct {
	namespace string
	// customKind is empty for the kinds of Clouddriver's core caching agent.
	customKind cats.Type
	// isLogical is true for applications and clusters, to which every caching agent contributes.
	isLogical bool
}

func pollScopeOf(id string) pollScope {
	_, key, err := cats.ParseID(id)
	if err != nil || key.Type == cats.Applications || key.Type == cats.Clusters {
		return pollScope{isLogical: true}
	}
	if key.Type.Native() {
		return pollScope{namespace: key.Scope}
	}
	return pollScope{namespace: key.Scope, customKind: key.Type}
}

// retainedItems holds the agent's rows and links, and what Clouddriver has polled.
type retainedItems struct {
	itemsByScope  map[pollScope][]writeItem
	polledRows    int
	polledScopes  map[pollScope]bool
	pollingAgents map[string]bool
}

// replacedItems returns the items of the polled scopes, and reports whether every scope is polled.
func (r *retainedItems) replacedItems() (replaced []writeItem, isComplete bool) {
	isComplete = true
	for scope, items := range r.itemsByScope {
		if scope.isLogical {
			continue
		}
		if !r.polledScopes[scope] {
			isComplete = false
			continue
		}
		replaced = append(replaced, items...)
	}
	return replaced, isComplete
}

func (r *retainedItems) addRow(t cats.Type, row store.Row) {
	scope := pollScopeOf(row.ID)
	if row.IsRetained() {
		r.itemsByScope[scope] = append(r.itemsByScope[scope], rowItems(t, []store.Row{row})...)
		return
	}
	r.polledRows++
	r.polledScopes[scope] = true
	r.pollingAgents[row.CachingAgent] = true
}

// isReusedByPolls reports whether Clouddriver maintains one of the agent's links. The caching agents of custom kinds
// store the relationships of applications and clusters as links, and do not write a link that exists.
func (r *retainedItems) isReusedByPolls(link store.Link) bool {
	_, agent, _ := strings.Cut(link.RelAgent, ":")
	target := pollScopeOf(link.RelID)
	isPolledCustomKind := target.customKind != "" && r.polledScopes[target]
	return pollScopeOf(link.ID).isLogical && isPolledCustomKind && r.pollingAgents[agent]
}

func (w *Writer) findRetainedItems(ctx context.Context, account string) (*retainedItems, error) {
	tables, err := w.findAccountTables(ctx, account)
	if err != nil {
		return nil, err
	}
	found := &retainedItems{
		itemsByScope:  map[pollScope][]writeItem{},
		polledScopes:  map[pollScope]bool{},
		pollingAgents: map[string]bool{},
	}

	for probe, t := range tables {
		if probe.RelType != "" {
			continue
		}
		rows, err := w.opts.Store.RowHashesOfAccount(ctx, probe.Table, account)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			found.addRow(t, row)
		}
	}

	for probe, t := range tables {
		if probe.RelType == "" {
			continue
		}
		links, err := w.opts.Store.LinkEndsOfAccount(ctx, probe.Table, probe.RelType, account)
		if err != nil {
			return nil, err
		}
		for _, item := range linkItems(t, probe.RelType, links) {
			link := *item.link
			isFromAgent := link.UUID == cats.LinkID(account, link.ID, link.RelID)
			if isFromAgent && !found.isReusedByPolls(link) {
				scope := pollScopeOf(link.RelID)
				found.itemsByScope[scope] = append(found.itemsByScope[scope], item)
			}
		}
	}
	return found, nil
}
