package bridge_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// afterRedaction returns the exact text that replaces a recorded message. Messages that quote plantedSecret are
// redacted. So is the failed apply of a ConfigMap by 0.2.0, whose rows do not rule out a Secret in a later document.
// All other text must be unchanged.
func afterRedaction(install, recorded string) string {
	const omitted = "(details omitted: may contain Secret data)"
	ambiguous := filepath.Base(install) == "0.2.0" && strings.Contains(recorded, "exceeded quota")
	switch {
	case !ambiguous && !strings.Contains(recorded, plantedSecret):
		return recorded
	case strings.HasPrefix(recorded, "error: group "):
		summary, _, _ := strings.Cut(recorded, "\n")
		return summary + "\n  " + omitted + "\n"
	case ambiguous:
		return "Forbidden " + omitted
	case strings.HasPrefix(recorded, "Invalid "):
		return "Invalid " + omitted
	}
	return "Failed or unknown result, check the resource " + omitted
}

// verifySecretScrubbed checks that no API response and no table holds plantedSecret.
func verifySecretScrubbed(t *testing.T, b *bridgetest.Bridge, d *storetest.DB, install string) {
	dump, err := os.ReadFile(filepath.Join(install, "dump.sql"))
	must.NoError(t, err)
	if filepath.Base(install) == "0.2.0" && !strings.Contains(string(dump), plantedSecret) {
		t.Fatal("the recorded database does not hold the Secret value")
	}
	for method, request := range map[string]string{"ListOperations": `{"limit":1000}`, "ListAudit": `{"limit":1000}`,
		"ListReceipts": "{}", "ListGroups": "{}", "GetStatus": "{}", "GetActivity": "{}"} {
		code, body := b.Post("/fairlead.admin.v1.AdminService/"+method, request)
		if code != http.StatusOK || strings.Contains(body, plantedSecret) {
			t.Errorf("%s failed or shows the Secret value: %d %s", method, code, body)
		}
	}
	contains := d.Pick("INSTR(CAST(`%s` AS BINARY), ?) > 0", `position(? IN "%s") > 0`)
	for _, name := range d.QueryStrings(t, `SELECT CONCAT(table_name, '.', column_name) FROM information_schema.columns
 WHERE table_schema = `+d.Pick("DATABASE() AND data_type REGEXP 'char|text|json|blob|binary'",
		"current_schema() AND data_type ~ 'char|text|bytea'")) {
		table, column, _ := strings.Cut(name, ".")
		if d.CountRows(t, table, fmt.Sprintf(contains, column), plantedSecret) > 0 {
			t.Errorf("%s holds the Secret value", name)
		}
	}
}
