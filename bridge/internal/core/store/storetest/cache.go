package storetest

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
)

// SeedCache writes JSON objects to Clouddriver's cache tables as resources of an account.
func (d *DB) SeedCache(t testing.TB, account string, objects ...string) {
	t.Helper()
	inventory, now := cats.NewInventory(account, cats.Options{}), time.Now().UnixMilli()
	created := map[string]bool{}
	table := func(kind cats.Type, links bool) string {
		name, template := d.Dialect().TableName("", kind, links), "cats_v1_resource_template"
		if links {
			template = "cats_v1_rel_template"
		}
		if !created[name] {
			d.Exec(t, fmt.Sprintf("CREATE TABLE IF NOT EXISTS %s LIKE %s", name, template))
			created[name] = true
		}
		return name
	}
	id := func(k cats.Key) string {
		id, err := k.ID(account)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	for _, text := range objects {
		var object map[string]any
		if err := json.Unmarshal([]byte(text), &object); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		changes, err := inventory.Put(object)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range changes {
			switch c.Kind {
			case cats.PutRow:
				d.Exec(t, "REPLACE INTO "+table(c.Key.Type, false)+
					" (id, agent, body_hash, body, last_updated) VALUES (?, ?, SHA2(?, 256), ?, ?)", id(c.Key),
					d.Dialect().AgentName(account, c.Key.Type, false), string(c.Body), string(c.Body), now)
			case cats.PutLink:
				d.Exec(t, "REPLACE INTO "+table(c.Link.From.Type, true)+
					" (uuid, id, rel_id, rel_agent, rel_type, last_updated) VALUES (?, ?, ?, ?, ?, ?)", c.Link.ID(account),
					id(c.Link.From), id(c.Link.To), d.Dialect().RelAgentName(account, c.Link.To.Type, false),
					string(c.Link.To.Type), now)
			default:
				t.Fatalf("%s is not written here", c)
			}
		}
	}
}
