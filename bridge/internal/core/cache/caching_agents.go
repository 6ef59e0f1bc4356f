package cache

import (
	"context"
	"slices"
	"strings"
)

// StoredCachingAgents returns the caching agents that have rows or links, by account. The names are in the form that
// Clouddriver's cleanup looks up. The cost does not depend on the number of rows.
func (w *Writer) StoredCachingAgents(ctx context.Context) (map[string][]string, error) {
	rowTables, linkTables, err := w.opts.Store.CacheTables(ctx)
	if err != nil {
		return nil, err
	}

	byAccount := map[string][]string{}
	for _, table := range slices.Concat(rowTables, linkTables) {
		isLinks := strings.HasSuffix(table, linkTableSuffix)
		agents, err := w.opts.Store.CachingAgents(ctx, table, isLinks)
		if err != nil {
			return nil, err
		}
		for _, agent := range agents {
			account, err := w.opts.Store.AccountOfCachingAgent(ctx, table, agent, isLinks)
			if err != nil {
				return nil, err
			}
			if _, rest, hasPrefix := strings.Cut(agent, ":"); hasPrefix {
				agent = rest
			}
			if !slices.Contains(byAccount[account], agent) {
				byAccount[account] = append(byAccount[account], agent)
			}
		}
	}
	return byAccount, nil
}
