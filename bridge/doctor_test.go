package bridge_test

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDiagnose_ReportsDisconnectedAccount(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	isReported := func() bool {
		_, findings := b.Post("/fairlead.admin.v1.AdminService/Diagnose", "{}")
		return strings.Contains(findings, "no agent is connected for prod")
	}
	agent := b.ConnectAgent(bridgetest.NewHello("agent-1", "prod"))
	agent.WaitForFrame("the attach", func(f *linkv1.SessionDown) bool { return f.GetAttached() != nil })
	b.WaitFor("the connected account is not reported", func() bool { return !isReported() })
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
	b.WaitFor("the account is reported", isReported)
}

func TestDiagnose_AgreesWithStatusDuringBackupLock(t *testing.T) {
	t.Parallel()
	database := storetest.Migrated(t)
	database.RequireMySQL(t, "FLUSH TABLES WITH READ LOCK")
	b := bridgetest.Run(t, bridgetest.NewConfig(t, database.DSN))
	b.WaitForReady()

	backup, err := database.SQL.Conn(t.Context())
	must.NoError(t, err)
	defer backup.Close()
	_, err = backup.ExecContext(t.Context(), "FLUSH TABLES WITH READ LOCK")
	must.NoError(t, err)
	defer func() {
		_, err := backup.ExecContext(t.Context(), "UNLOCK TABLES")
		must.NoError(t, err)
	}()

	var locked *adminv1.Finding
	b.WaitFor("the status reports the lock", func() bool {
		var status adminv1.GetStatusResponse
		callAdmin(t, b, "GetStatus", "{}", &status)
		for _, f := range status.GetFindings() {
			if strings.Contains(f.GetText(), "too slow or locked") {
				locked = f
			}
		}
		return locked != nil
	})

	var diagnosis adminv1.DiagnoseResponse
	callAdmin(t, b, "Diagnose", "{}", &diagnosis)
	if !slices.ContainsFunc(diagnosis.GetFindings(), func(f *adminv1.Finding) bool { return proto.Equal(f, locked) }) {
		t.Errorf("the doctor omits %v", locked)
	}
	for _, f := range diagnosis.GetFindings() {
		if strings.Contains(f.GetText(), "database") && strings.Contains(f.GetText(), "is unreachable") {
			t.Errorf("the doctor contradicts the status: %v", f)
		}
	}
}
