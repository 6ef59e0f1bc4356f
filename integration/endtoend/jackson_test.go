package endtoend

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// testJackson3 restarts Clouddriver with the converter that Spring Boot prefers, which Spinnaker's defaults override.
// Spring calls methods of the plugin's response advice for it that earlier converters do not use.
func (s *spinnaker) testJackson3(t *testing.T) {
	ctx := must.Context(t, caseTimeout)
	path := filepath.Join(s.Dir(), "clouddriver", "config", "clouddriver.yml")
	config, err := os.ReadFile(path)
	must.NoError(t, err)
	config = append(config, "spring.http.converters.preferred-json-mapper: jackson\n"...)
	must.NoError(t, os.WriteFile(path, config, 0o600))
	must.NoError(t, s.Restart(ctx, "clouddriver", 0, true))

	accounts, err := s.REST().Accounts(ctx)
	must.NoError(t, err)
	if !slices.Contains(accounts, s.Clusters[0].Account) {
		t.Errorf("the accounts are %v, want the agent's among them", accounts)
	}
}
