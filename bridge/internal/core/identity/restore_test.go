package identity_test

import (
	"crypto/x509"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/backup"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// restoreFixture has a join token that the agent "original" used after a backup. The agent "copy" was refused.
type restoreFixture struct {
	t              *testing.T
	db             *storetest.DB
	store          *store.Store
	authority      *identity.Authority
	bridge         *identity.AgentAuthenticator
	tokens         *identity.TokenManager
	original, copy *identity.EnrollRequest
	restore        func()
	// lostMark is a mark from after the original's enrollment.
	lostMark store.Mark
}

func newRestoreFixture(t *testing.T, d *storetest.DB) *restoreFixture {
	f := &restoreFixture{t: t, db: d, store: d.Open(t)}
	key, _ := newKeyring(t)
	var err error
	f.authority, err = identity.LoadOrCreateAuthority(t.Context(), f.store, key)
	must.NoError(t, err)
	f.startBridge()
	f.original = new(newJoinRequest(t, f.tokens))
	f.original.AgentName = "original"
	f.copy = &identity.EnrollRequest{Token: f.original.Token, CSR: newCSR(t, newECKey(t)), PersistsCertificate: true,
		AgentName: "copy"}
	f.restore = backup.Take(t, d.DSN)
	must.NoError(t, f.enroll(f.original))
	f.expectRefused("the copy before the restore", f.enroll(f.copy))
	previousBridge := d.Open(t)
	must.NoError(t, previousBridge.AdvanceMark(t.Context(), "previous"))
	f.lostMark, _ = previousBridge.CurrentMark()
	return f
}

func (f *restoreFixture) startBridge() {
	f.tokens = startTokenManager(f.t, f.store)
	f.bridge = identity.NewAgentAuthenticator(identity.AgentAuthConfig{Tokens: f.tokens,
		Authority: func() *identity.Authority { return f.authority }, Log: slog.New(slog.DiscardHandler)})
}

// enroll enrolls an agent, or renews its certificate.
func (f *restoreFixture) enroll(agent *identity.EnrollRequest) error {
	enrolled, err := f.bridge.Enroll(f.t.Context(), *agent)
	if err == nil {
		agent.Certificate = enrolled.Certificates[0]
	}
	return err
}

func (f *restoreFixture) connect(agent *identity.EnrollRequest) (identity.Identity, error) {
	c, err := x509.ParseCertificate(agent.Certificate)
	must.NoError(f.t, err)
	return f.bridge.Identify(f.t.Context(), identity.AgentCredentials{Certificates: []*x509.Certificate{c}})
}

func (f *restoreFixture) expectRefused(what string, err error) {
	f.t.Helper()
	if err == nil || !strings.Contains(err.Error(), "another agent has already used it") {
		f.t.Fatalf("%s: got %v, want a refusal", what, err)
	}
}

func (f *restoreFixture) expectOnlyOriginal() {
	f.t.Helper()
	f.expectRefused("the copy's enrollment", f.enroll(f.copy))
	if f.copy.Certificate != nil {
		f.expectRefused("the copy's session", errorOf(f.connect(f.copy)))
		withoutToken := *f.copy
		withoutToken.Token = ""
		f.expectRefused("the copy's renewal without the token", f.enroll(&withoutToken))
	}
	must.NoError(f.t, errorOf(f.connect(f.original)))
	must.NoError(f.t, f.enroll(f.original))
}

func TestRestore_LeavesJoinTokenToOriginalAgent(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for name, steps := range map[string]func(*restoreFixture){
		"the original connects first": func(f *restoreFixture) { must.NoError(f.t, errorOf(f.connect(f.original))) },
		"the original renews first":   func(f *restoreFixture) { must.NoError(f.t, f.enroll(f.original)) },
		"the original renews after the window": func(f *restoreFixture) {
			f.db.ExecAndLog(f.t, "UPDATE fairlead_token SET expires = 1")
			must.NoError(f.t, f.enroll(f.original))
		},
		"the copy enrolls, then the original connects": func(f *restoreFixture) {
			must.NoError(f.t, f.enroll(f.copy))
			must.NoError(f.t, errorOf(f.connect(f.original)))
		},
		"the copy enrolls, then the original renews": func(f *restoreFixture) {
			must.NoError(f.t, f.enroll(f.copy))
			must.NoError(f.t, f.enroll(f.original))
		},
		"an older bridge renewed the original after the copy enrolled": func(f *restoreFixture) {
			must.NoError(f.t, f.enroll(f.copy))
			var err error
			f.original.Certificate, err = f.authority.RenewWithoutEnrollmentTime(f.original.Certificate)
			must.NoError(f.t, err)
			must.NoError(f.t, errorOf(f.connect(f.original)))
		},
		"the copy connects first after a second restore": func(f *restoreFixture) {
			must.NoError(f.t, f.enroll(f.copy))
			must.NoError(f.t, f.enroll(f.original))
			f.restore()
			f.startBridge()
			must.NoError(f.t, errorOf(f.connect(f.copy)))
			must.NoError(f.t, errorOf(f.connect(f.original)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newRestoreFixture(t, server.NewMigratedDatabase(t))
			f.restore()
			f.startBridge()
			steps(f)
			f.expectOnlyOriginal()
		})
	}
}

// revocationFixture has a token that a running bridge revoked after a backup. The test decides when the bridge polls.
type revocationFixture struct {
	t       *testing.T
	db      *storetest.DB
	store   *store.Store
	tokens  *identity.TokenManager
	restore func()
}

func newRevocationFixture(t *testing.T) *revocationFixture {
	f := &revocationFixture{t: t, db: storetest.Start(t).NewDatabase(t)}
	f.store = f.db.Open(t)
	f.tokens = identity.NewTokenManager(f.store, slog.New(slog.DiscardHandler))
	f.advanceMark()
	id, _, err := f.tokens.CreateFromSpec(t.Context(), identity.TokenSpec{Patterns: []string{"prod"}})
	must.NoError(t, err)
	f.poll()

	f.restore = backup.Take(t, f.db.DSN)
	must.NoError(t, f.tokens.Revoke(t.Context(), id))
	return f
}

func (f *revocationFixture) poll() { must.NoError(f.t, f.tokens.Poll(f.t.Context())) }

func (f *revocationFixture) advanceMark() {
	must.NoError(f.t, f.store.AdvanceMark(f.t.Context(), "running"))
}

func (f *revocationFixture) expectRevoked() {
	f.t.Helper()
	if revoked := f.db.CountRows(f.t, "fairlead_token", "revoked <> 0"); revoked != 1 {
		f.t.Errorf("got %d revoked tokens, want 1", revoked)
	}
}

func TestRestore_RepeatsRevocationAfterLostLogEntry(t *testing.T) {
	t.Parallel()
	f := newRevocationFixture(t)
	f.poll()
	f.restore()
	f.poll()
	f.expectRevoked()
}

// A dump replaces the change log before the tokens. If the bridge first polls between the two, it has read no entry
// that could be missed later, so only its mark reveals the restore.
func TestRestore_RepeatsRevocationAfterLostMark(t *testing.T) {
	t.Parallel()
	f := newRevocationFixture(t)
	revocationEntry := f.db.QueryStrings(t, "SELECT MAX(id) FROM fairlead_change")[0]
	f.db.Exec(t, "DELETE FROM fairlead_change WHERE id = "+revocationEntry)
	f.poll()
	f.restore()
	f.advanceMark()
	f.poll()
	f.expectRevoked()
}

// detectRestore returns a mark that the database has lost, as an agent does when it connects.
func (f *restoreFixture) detectRestore() {
	f.store.ReturnMark(f.lostMark)
	at, err := f.store.LastRestore(f.t.Context())
	if must.NoError(f.t, err); at == 0 {
		f.t.Fatal("the restore was not detected")
	}
}

func TestRestore_ClosesUnboundJoinToken(t *testing.T) {
	t.Parallel()
	f := newRestoreFixture(t, storetest.Start(t).NewDatabase(t))
	f.restore()
	f.detectRestore()
	f.startBridge()
	if err := f.enroll(f.copy); err == nil || !strings.Contains(err.Error(), "the database was restored") ||
		!strings.Contains(err.Error(), "create a new token") {
		t.Fatalf("the copy's enrollment: got %v, want a refusal because of the restore", err)
	}
	list, err := f.tokens.List(t.Context())
	must.NoError(t, err)
	if state := identity.StateOfToken(respond.Token(list[0]), time.Now()); state != identity.TokenExpired {
		t.Errorf("the token is %s, want expired", state)
	}
	must.NoError(t, f.enroll(f.original))
	f.expectOnlyOriginal()
	must.NoError(t, f.enroll(new(newJoinRequest(t, f.tokens))))
	if shared := f.tokens.SharedTokens(); len(shared) > 0 {
		t.Errorf("got the shared tokens %+v, want none", shared)
	}
}

func TestRestore_IsDetectedByEnrollment(t *testing.T) {
	t.Parallel()
	f := newRestoreFixture(t, storetest.Start(t).NewDatabase(t))
	must.NoError(t, f.store.AdvanceMark(t.Context(), "running"))
	f.restore()
	if err := f.enroll(f.copy); err == nil || !strings.Contains(err.Error(), "the database was restored") {
		t.Fatalf("the copy's enrollment: got %v, want a refusal because of the restore", err)
	}
}

func TestRestore_ReportsEnrollmentBeforeDetection(t *testing.T) {
	t.Parallel()
	f := newRestoreFixture(t, storetest.Start(t).NewDatabase(t))
	f.restore()
	f.startBridge()
	must.NoError(t, f.enroll(f.copy))
	must.NoError(t, f.enroll(new(newJoinRequest(t, f.tokens)))) // No backup has this token.
	f.detectRestore()
	var findings []doctor.Finding
	must.Eventually(t, 20*time.Second, "the token is reported", func() bool {
		findings = doctor.Problems(
			&doctor.Target{Tokens: &doctor.TokensStatus{Shared: f.tokens.SharedTokens()}, Now: time.Now()})
		return len(findings) > 0
	})
	if len(findings) != 1 || !strings.Contains(findings[0].Text, `agent "copy"`) {
		t.Errorf("got %+v, want one finding about the copy", findings)
	}
	id, err := f.connect(f.copy)
	must.NoError(t, err)
	must.NoError(t, f.tokens.Revoke(t.Context(), id.TokenID))
	if shared := f.tokens.SharedTokens(); len(shared) > 0 {
		t.Errorf("got the shared tokens %+v after the revocation, want none", shared)
	}
}
