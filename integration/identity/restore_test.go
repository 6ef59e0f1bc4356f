package identity

import (
	"os"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/backup"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const restoreWarning = "the database was restored"

func TestRestore_IsDetectedOnce(t *testing.T) {
	p, ctx := newFixture(t), t.Context()
	// expectRestores counts after a session is recorded, because its mark must have been checked by then.
	expectRestores := func(want int) {
		t.Helper()
		p.awaitRecordedSession()
		list, err := p.admin.ListAudit(ctx, connect.NewRequest(&adminv1.ListAuditRequest{}))
		must.NoError(t, err)
		log, err := os.ReadFile(p.env.Bridges[0].Log)
		must.NoError(t, err)
		entries := strings.Count(list.Msg.String(), "database.restored")
		if warnings := strings.Count(string(log), restoreWarning); entries != want || warnings != want {
			t.Fatalf("got %d audit entries and %d warnings, want %d", entries, warnings, want)
		}
	}
	for _, kill := range []bool{false, true} {
		must.NoError(t, p.env.Restart(ctx, "bridge", 0, kill))
		expectRestores(0)
	}
	must.NoError(t, p.env.Restart(ctx, "mysql", 0, true))
	must.NoError(t, p.env.Restart(ctx, "bridge", 0, false))
	expectRestores(0)

	restore := backup.Take(t, p.env.MySQL.DSN)
	must.NoError(t, p.env.Stop(ctx, "bridge", 0, false))
	restore()
	must.NoError(t, p.env.Start(ctx, "bridge", 0))
	expectRestores(1)

	// Without an agent, only the running bridge can notice. A restart gives it a mark that the backup lacks.
	must.NoError(t, p.env.Stop(ctx, "agent", 0, false))
	restore = backup.Take(t, p.env.MySQL.DSN)
	must.NoError(t, p.env.Restart(ctx, "bridge", 0, false))
	restore()
	must.Eventually(t, waitTimeout, "the bridge has detected the second restore", func() bool {
		log, err := os.ReadFile(p.env.Bridges[0].Log)
		return err == nil && strings.Count(string(log), restoreWarning) > 1
	})
	must.NoError(t, p.env.Start(ctx, "agent", 0))
	expectRestores(2)
}

// awaitRecordedSession waits until the first bridge has a session that other bridges can see.
func (p *fixture) awaitRecordedSession() {
	p.t.Helper()
	db, err := testenv.OpenDatabase(p.env.MySQL.DSN)
	must.NoError(p.t, err)
	defer func() { _ = db.Close() }()
	must.Eventually(p.t, waitTimeout, "a session is recorded", func() bool {
		status, err := p.admin.GetStatus(p.t.Context(), connect.NewRequest(&adminv1.GetStatusRequest{}))
		if err != nil || len(status.Msg.GetSessions()) == 0 {
			return false
		}
		var count int
		return db.QueryRowContext(p.t.Context(), "SELECT COUNT(*) FROM fairlead_agent WHERE session = ?",
			status.Msg.GetSessions()[0].GetSession()).Scan(&count) == nil && count > 0
	})
}
