package groups

import (
	"fmt"
	"testing"
)

// testMovedNodePort moves a node port to a new Service, whose dry run the API servers reject.
func testMovedNodePort(t *testing.T, x terminal, name string) {
	service := func(name string, port, nodePort int) string {
		return fmt.Sprintf(`{"apiVersion":"v1","kind":"Service","metadata":{"name":%q},`+
			`"spec":{"type":"NodePort","ports":[{"port":%d,"nodePort":%d}]}}`+"\n", name, port, nodePort)
	}
	apply := "kubectl " + name + " -- -n " + name + " apply -f -"
	diff := "diff " + name + " -n " + name + " -f -"
	x.deploy(t, name, service("old", 80, 30010))

	taken := service("old", 80, 30010) + service("new", 80, 30010)
	x.expect(t, taken, diff, 6, "the dry run was rejected", "already allocated")
	x.expect(t, taken, apply, 1, "3 of 3 clusters rejected the change; nothing was changed", "already allocated")

	// The API server allocates ports before it validates a Service, so a taken port would hide this error.
	malformed := service("old", 80, 30011) + service("new", 70000, 30012)
	x.expect(t, malformed, apply, 1, "3 of 3 clusters rejected the change; nothing was changed", "70000")

	moved := service("old", 80, 30011) + service("new", 80, 30010)
	x.expect(t, moved, diff, 1, "inconclusive", "already allocated")
	x.expect(t, moved, apply, 0, "the dry run of service new was inconclusive in demo, demo-2 and demo-3")
	x.expect(t, moved, diff, 0, "No differences")

	// The new Service holds the port that the rollback must restore.
	rollBack := "group rollback " + name + " --yes"
	x.expect(t, "", rollBack, 1, "already allocated", "or remove the cause")
	for n := range x.env.Clusters {
		x.kubectl(t, n, "", "-n "+name+" delete service new")
	}
	x.expect(t, "", rollBack, 0)
	x.expect(t, service("old", 80, 30010), diff, 0, "No differences")
}
