package robustness

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/proto/cats"
)

// tables has the body of each row of an account by its ID, and an empty body for each link, as "ID -> ID".
type tables map[string]string

// tableTypes returns the types of the tables that the load changes.
func tableTypes() []string {
	return append(cachedKinds(), string(cats.Applications), string(cats.Clusters))
}

// renderTables returns the rows and links of a fresh list. The suite parity compares this rendering with Clouddriver's.
func renderTables(account string, objects []unstructured.Unstructured) (tables, error) {
	inventory := cats.NewInventory(account, cats.Options{})
	rendered := tables{}
	for _, object := range objects {
		changes, err := inventory.Put(object.Object)
		if err != nil {
			return nil, err
		}
		for _, change := range changes {
			if err := rendered.apply(account, change); err != nil {
				return nil, err
			}
		}
	}
	return rendered, nil
}

func (rendered tables) apply(account string, change cats.Change) error {
	switch change.Kind {
	case cats.PutRow:
		id, err := change.Key.ID(account)
		rendered[id] = string(change.Body)
		return err
	case cats.PutLink:
		from, fromErr := change.Link.From.ID(account)
		to, toErr := change.Link.To.ID(account)
		rendered[from+" -> "+to] = ""
		return errors.Join(fromErr, toErr)
	default:
		return fmt.Errorf("a first list caused the change %s", change)
	}
}

// readTables returns the stored rows and links of an account, except for those of the sentinels.
func (i *install) readTables(ctx context.Context, account string) (tables, error) {
	stored := tables{}
	for _, kind := range tableTypes() {
		rows, err := i.queryPairs(ctx, "SELECT id, body FROM cats_v1_"+kind+" WHERE agent LIKE ?", account+"/%")
		if err != nil {
			return nil, err
		}
		links, err := i.queryPairs(ctx,
			"SELECT CONCAT(id, ' -> ', rel_id), '' FROM cats_v1_"+kind+"_rel WHERE rel_agent LIKE ?", "%:"+account+"/%")
		if err != nil {
			return nil, err
		}
		maps.Copy(stored, rows)
		maps.Copy(stored, links)
	}
	maps.DeleteFunc(stored, func(item, _ string) bool { return isSentinel(item) })
	return stored, nil
}

// queryPairs returns the second column of a query by the first.
func (i *install) queryPairs(ctx context.Context, query string, args ...any) (map[string]string, error) {
	rows, err := i.db.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	pairs := map[string]string{}
	for rows.Next() {
		var key, value string
		if err := rows.Scan(&key, &value); err != nil {
			return nil, err
		}
		pairs[key] = value
	}
	return pairs, rows.Err()
}
