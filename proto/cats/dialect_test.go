package cats

import (
	"errors"
	"strings"
	"testing"
)

func TestPostgreSQL_Names(t *testing.T) {
	// With the prefix, this type has 63 characters, which Clouddriver shortens only on PostgreSQL.
	long, account := Type("Gizmo."+strings.Repeat("x", 49)), strings.Repeat("n", 200)
	for _, c := range [][2]string{
		{PostgreSQL.TableName("Blue", "replicaSet", true), "cats_v1_blue_replicaset_rel"},
		{MySQL.TableName("", long, false), "cats_v1_Gizmo_" + strings.Repeat("x", 49)},
		{PostgreSQL.TableName("", long, false),
			"cats_v1_gizmo_" + strings.Repeat("x", 33) + murmurHex("Gizmo_" + strings.Repeat("x", 49))[:16]},
		{PostgreSQL.RelAgentName(account, "pod", false), "pod:" + account + "/KubernetesCoreCachingAgent[1/1]"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

// A shortened prefix would also select the rows of accounts with similar names.
func TestPostgreSQL_AgentPrefixHasWholeAccount(t *testing.T) {
	account := strings.Repeat("n", 200)
	if prefix, complete := PostgreSQL.AgentPrefix(account, "pod"); prefix != "pod:"+account+"/" || !complete {
		t.Errorf("got %q, complete: %t", prefix, complete)
	}
}

func TestInventory_WritesWhatTheDialectCanStore(t *testing.T) {
	for dialect, want := range map[Dialect]struct{ rows, problems int }{MySQL: {2, 4}, PostgreSQL: {4, 2}} {
		inv := NewInventory("a", Options{})
		inv.SetDialect(dialect)
		rows := 0
		// The names with a colon and a semicolon have the same ID in every database.
		for _, name := range []string{"Admin", "admin", "a:b", "a;b",
			strings.Repeat("n", 400), strings.Repeat("n", 2000)} {
			changes, err := inv.Put(map[string]any{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
				"metadata": map[string]any{"name": name}})
			if err != nil && !errors.Is(err, ErrTooLong) {
				t.Fatal(err)
			}
			for _, c := range changes {
				if c.Kind == PutRow && c.Key.Type == "clusterRole" {
					rows++
				}
			}
			inv.SetDialect(1 - dialect) // It is too late for another dialect.
		}
		if problems := inv.Problems(); rows != want.rows || len(problems) != want.problems {
			t.Errorf("dialect %d: %d rows and the problems %v, want %+v", dialect, rows, problems, want)
		}
	}
}
