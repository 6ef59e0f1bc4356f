package session

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestShouldSwitchToken_LetsOnlyOneKeyUseANewToken(t *testing.T) {
	for name, isNewPodFirst := range map[string]bool{"new pod first": true, "old pod first": false} {
		t.Run(name, func(t *testing.T) {
			store := identity.FileStore(filepath.Join(t.TempDir(), "certificate.pem"))
			oldPod := &Session{cfg: Config{
				Credential:      newEnrolledCredential(t, store, "first", time.Now()),
				EnrollmentToken: func() (string, error) { return "second", nil },
			}}
			must.NoError(t, os.Remove(string(store)))

			newPod := identity.NewCredential(store, "agent")
			if isNewPodFirst {
				must.NoError(t, newPod.Load(t.Context()))
			}
			switches := oldPod.shouldSwitchToken(t.Context())
			must.NoError(t, newPod.Load(t.Context()))

			// A new pod that has loaded the old key also has the certificate for the first token.
			sharesKey := !newPod.MatchesToken("second")
			if want := !isNewPodFirst; switches != want || sharesKey != want {
				t.Errorf("switches token: %t, shares key: %t; want %t for both", switches, sharesKey, want)
			}
		})
	}
}
