package bridge_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

var (
	recordRelease = flag.String("record", "",
		"record installs in new folders of testdata/installs, named after this release")
	recordCommit = flag.String("record-commit", "", "the full ID of the commit whose programs -record runs")
)

// recordInstall populates an install with the released bridge. A released agent enrolls, and fake agents run the
// operations. It saves the tables, the key file and the bridge's API responses in folder.
func recordInstall(t *testing.T, folder string) {
	programs := testenv.Release(t, *recordCommit)
	if err := os.Mkdir(folder, 0o755); err != nil {
		t.Fatal(err) // Never overwrite the recording of a release.
	}
	d := newInstallDatabase(t, folder)
	b := bridgetest.RunProgram(t, programs[testenv.BridgeProgram], d.DSN)
	b.WaitForReady()
	call := func(method, request string) string {
		t.Helper()
		code, body := b.Post("/fairlead.admin.v1.AdminService/"+method, request)
		if code != 200 {
			t.Fatalf("%s: %d %s", method, code, body)
		}
		return body
	}
	agent := b.ConnectAgentWithToken(b.Token("*"), bridgetest.NewHello("agent-1", "prod", "edge", "former"))
	attachedAccounts := map[string]bool{}
	agent.WaitForFrame("the attach of all", func(f *linkv1.SessionDown) bool {
		attachedAccounts[f.GetAttached().GetAccount()] = true
		return attachedAccounts["prod"] && attachedAccounts["edge"] && attachedAccounts["former"]
	})
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "prod",
		Namespaces: []string{"shop", "größe"}}}})
	var token struct{ ID string }
	if err := json.Unmarshal([]byte(call("CreateToken", `{"accounts":["gone-*"],"description":"given to nobody"}`)),
		&token); err != nil {
		t.Fatal(err)
	}
	call("RevokeToken", fmt.Sprintf(`{"id":%q}`, token.ID))
	call("PauseAccount", `{"name":"edge"}`)
	call("ReleaseAccount", `{"name":"former"}`)
	call("SetOperationsMode", `{"pattern":"prod*","mode":"distributed"}`)
	for _, name := range []string{"given-a", "given-b"} {
		if code, body := b.Post("/v1/accounts",
			accountDefinition(name, `,"labels":{"team":"`+name+`"},"permissions":{"READ":["shop"]}`)); code != 200 {
			t.Fatalf("%s: %d %s", name, code, body)
		}
	}
	recordBoundToken(t, b, programs[testenv.AgentProgram], folder)
	recordUnfinishedWork(t, b, folder)
	recordRollouts(t, b, folder)
	recordChanges(t, b, folder)
	b.WaitFor("the pause is known", func() bool { return strings.Contains(call("ListAccounts", "{}"), `"paused"`) })
	for file, method := range map[string]string{
		"token-list.json": "ListTokens", "account-list.json": "ListAccounts",
		"account-dynamic.json": "ListDynamicAccounts", "modes.json": "ListOperationsModes", "audit.json": "ListAudit",
	} {
		writeFile(t, filepath.Join(folder, file), call(method, "{}"))
	}
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	// The next bridge starts half a minute later, when leases have expired and a waiting rollback is due.
	now := d.Pick("UNIX_TIMESTAMP()", "EXTRACT(EPOCH FROM now())")
	writeFile(t, filepath.Join(folder, clockFile), d.QueryStrings(t, "SELECT FLOOR("+now+") + 30")[0]+"\n")
	key, err := os.ReadFile(b.Config.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(folder, "key"), string(key))
	writeFile(t, filepath.Join(folder, "dump.sql"), dumpTables(t, d))
}

func writeFile(t *testing.T, file, content string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

// dumpTables returns Fairlead's tables in the format of mariadb-dump or pg_dump.
func dumpTables(t *testing.T, d *storetest.DB) string {
	t.Helper()
	if d.IsPostgres {
		return testenv.DumpPostgres(t, d.DSN, "fairlead*")
	}
	tables := d.QueryStrings(t,
		"SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name LIKE 'fairlead%' ORDER BY table_name")
	var text strings.Builder
	text.WriteString("SET FOREIGN_KEY_CHECKS=0;\n")
	for _, table := range tables {
		var name, create string
		if err := d.SQL.QueryRowContext(t.Context(), "SHOW CREATE TABLE `"+table+"`").Scan(&name, &create); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&text, "DROP TABLE IF EXISTS `%s`;\n%s;\n", table, create)
		rows, err := d.SQL.QueryContext(t.Context(), "SELECT * FROM `"+table+"`")
		if err != nil {
			t.Fatal(err)
		}
		defer rows.Close()
		columns, err := rows.ColumnTypes()
		if err != nil {
			t.Fatal(err)
		}
		for rows.Next() {
			values, dest := make([][]byte, len(columns)), make([]any, len(columns))
			for i := range values {
				dest[i] = &values[i]
			}
			if err := rows.Scan(dest...); err != nil {
				t.Fatal(err)
			}
			literals := make([]string, len(columns))
			for i, v := range values {
				literals[i] = sqlLiteral(columns[i].DatabaseTypeName(), v)
			}
			fmt.Fprintf(&text, "INSERT INTO `%s` VALUES (%s);\n", table, strings.Join(literals, ","))
		}
		if err := rows.Err(); err != nil {
			t.Fatal(err)
		}
	}
	return text.String()
}

// sqlLiteral formats a value as an SQL literal.
func sqlLiteral(kind string, value []byte) string {
	switch {
	case value == nil:
		return "NULL"
	case slices.Contains([]string{"BINARY", "VARBINARY", "BLOB", "LONGBLOB", "MEDIUMBLOB"}, kind):
		return fmt.Sprintf("X'%x'", value)
	}
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, "\n", `\n`, "\r", `\r`, "\x00",
		`\0`).Replace(string(value)) + "'"
}
