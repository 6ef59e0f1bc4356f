package doctor

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// expiryWarningPeriod is how long before a certificate expires the check warns. Certificates from the built-in CA are
// renewed much earlier.
const expiryWarningPeriod = 72 * time.Hour

func certificateChecks() []check {
	return []check{{CheckCertificate, "certificates are valid", func(env *checkInput) string {
		if len(env.Certificates) == 0 {
			return "no certificate to check, because the bridge generates one after it connects to the database"
		}
		return ""
	}, checkCertificates}}
}

func checkCertificates(_ context.Context, env *checkInput) (findings []Finding) {
	for _, c := range env.Certificates {
		renew := "replace the certificate and key files, which the bridge reloads within a minute"
		clients := cmp.Or(c.Clients, "agents")
		switch {
		case c.Err != nil:
			findings = append(findings, errorFinding(reasoncode.InvalidConfiguration,
				fmt.Sprintf("%s cannot be used: %v", c.Description, c.Err),
				"make sure that the file contains the right certificate or key and is readable by the bridge's user")...)
		case env.Now.After(c.Leaf.NotAfter):
			findings = append(findings,
				errorFinding(reasoncode.Expired,
					fmt.Sprintf("the certificate of %s expired at %s, so %s cannot connect", c.Description,
						c.Leaf.NotAfter.UTC().Format(time.RFC3339), clients), renew)...)
			findings[len(findings)-1].ProblemCode = reasoncode.Expiring
		case env.Now.Before(c.Leaf.NotBefore):
			findings = append(findings,
				errorFinding(reasoncode.NotYetValid,
					fmt.Sprintf("the certificate of %s is not valid until %s, so %s cannot connect", c.Description,
						c.Leaf.NotBefore.UTC().Format(time.RFC3339), clients),
					"correct this host's clock, or use the previous certificate until the new one is valid")...)
		case c.Leaf.NotAfter.Sub(env.Now) < expiryWarningPeriod:
			findings = append(findings,
				warningFinding(reasoncode.Expiring, fmt.Sprintf("the certificate of %s expires in %s", c.Description,
					c.Leaf.NotAfter.Sub(env.Now).Round(time.Minute)), renew)...)
		}
	}
	return findings
}
