package statusapi

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// ssoCheckTimeout leaves time for the other checks if the identity provider does not respond.
const ssoCheckTimeout = 5 * time.Second

// checkSSO checks the identity provider, if single sign-on is enabled. A failure is only a warning, because
// deploys and tokens keep working.
func (s *StatusHandler) checkSSO(ctx context.Context) []doctor.Finding {
	client := s.Trust.SSOClient()
	if client == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ssoCheckTimeout)
	defer cancel()
	finding := doctor.Finding{Check: "single-sign-on", Level: doctor.OK,
		Text: fmt.Sprintf("the identity provider at %s is reachable", client.Issuer())}
	if err := client.Check(ctx); err != nil {
		finding.Level, finding.Text = doctor.Warning, fmt.Sprintf("single sign-on does not work: %v", err)
		finding.Code = reasoncode.RequestFailed
		finding.Fix = "check admin.sso, the issuer and caFile in admin.oidc, and the bridge's network access to the provider"
	}
	return []doctor.Finding{finding}
}
