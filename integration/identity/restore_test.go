package identity

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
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
	out, _ := p.run(p.cli, "--bridge", p.env.Bridges[0].Admin, "--token-file", p.env.Bridges[0].AdminTokenFile,
		"doctor")
	if !strings.Contains(out, "a restore of the database was detected") {
		t.Errorf("the doctor does not report the restore: %s", out)
	}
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

func TestRestore_DoesNotShareJoinToken(t *testing.T) {
	p, ctx := newFixture(t), t.Context()
	bridge := p.env.Bridges[0]
	id, token := p.createToken(1, "joined")
	start := func(dir string) *process {
		return p.startAgent(bridge.Agents, combine(withToken(t, token), func(config map[string]any) {
			section(config, "clouddriver", "auth")["certificateFile"] = filepath.Join(dir, "certificate.pem")
		}), "joined")
	}
	const refusal = "another agent has already used it"
	originalDir, copyDir := t.TempDir(), t.TempDir()
	restore := backup.Take(t, p.env.MySQL.DSN)
	original := start(originalDir)
	original.awaitOutput("msg=attached")

	// The original stays connected during the restore, and binds the token again without reconnecting.
	restore()
	must.Eventually(t, waitTimeout, "the token is bound again", func() bool {
		list, err := p.admin.ListTokens(ctx, connect.NewRequest(&adminv1.ListTokensRequest{}))
		return err == nil && slices.ContainsFunc(list.Msg.GetTokens(), func(t *adminv1.Token) bool {
			return t.GetId() == id && t.GetUsed() == 1
		})
	})
	copied := start(copyDir)
	copied.awaitOutput(refusal)
	copied.stop()

	// The original is offline during the second restore, which closes the token.
	original.stop()
	restoreWithoutBridge := func() {
		must.NoError(t, p.env.Stop(ctx, "bridge", 0, false))
		restore()
		must.NoError(t, p.env.Start(ctx, "bridge", 0))
	}
	restoreWithoutBridge()
	p.expectProblem("doctor", "a restore of the database was detected")
	copied = start(copyDir)
	copied.awaitOutput("admits no new agent")
	copied.stop()

	// The only agent that can reveal the third restore is suspended, so the copy enrolls first.
	must.NoError(t, p.env.Pause("agent", 0))
	restoreWithoutBridge()
	copied = start(copyDir)
	copied.awaitOutput("msg=attached")
	must.NoError(t, p.env.Resume("agent", 0))
	for _, command := range []string{"status", "doctor"} {
		p.expectProblem(command, "may have lost an earlier enrollment (accepted: "+describeAgent(t, copyDir))
	}
	start(originalDir).awaitOutput("msg=attached")
	copied.awaitOutput(refusal)
	for _, command := range []string{"status", "doctor"} {
		p.expectProblem(command, "accepted: "+describeAgent(t, originalDir), "refused: "+describeAgent(t, copyDir),
			"token revoke "+id)
	}
}

// expectProblem waits until the output of a CLI command has all of the given texts.
func (p *fixture) expectProblem(command string, texts ...string) {
	p.t.Helper()
	bridge := p.env.Bridges[0]
	p.eventually(func() error {
		out, _ := p.run(p.cli, "--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile, command)
		out = strings.Join(strings.Fields(out), " ")
		for _, want := range texts {
			if !strings.Contains(out, want) {
				return fmt.Errorf("%s does not show %s: %s", command, want, out)
			}
		}
		return nil
	})
}

// describeAgent returns how the bridge names the agent whose certificate is in dir.
func describeAgent(t *testing.T, dir string) string {
	t.Helper()
	name, err := os.Hostname()
	must.NoError(t, err)
	file := filepath.Join(dir, "certificate.pem")
	pair, err := tls.LoadX509KeyPair(file, file)
	must.NoError(t, err)
	hash := sha256.Sum256(pair.Leaf.RawSubjectPublicKeyInfo)
	return fmt.Sprintf("agent %q (key %x,", name, hash[:4])
}
