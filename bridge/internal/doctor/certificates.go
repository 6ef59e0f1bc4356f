package doctor

import (
	"context"
	"fmt"
	"time"
)

// soon is when an expiry is worth a warning; certificates of the bridges' own CA are renewed long before.
const soon = 72 * time.Hour

func certificateChecks() []check {
	return []check{{"certificate", "certificates are valid", func(v *visit) string {
		if len(v.Certificates) == 0 {
			return "no certificate to check; the bridge generates one after it connects to the database"
		}
		return ""
	}, certificates}}
}

func certificates(_ context.Context, v *visit) (found []Finding) {
	for _, c := range v.Certificates {
		renew := "replace the certificate and key files, manually or with cert-manager; the bridge reloads them within a minute, without a restart"
		switch {
		case c.Err != nil:
			found = append(found, fault(fmt.Sprintf("%s cannot be used: %v", c.What, c.Err),
				"make sure that the file contains the right certificate or key and is readable by the bridge's user")...)
		case v.Now.After(c.Leaf.NotAfter):
			found = append(found,
				fault(fmt.Sprintf("the certificate of %s expired at %s, so agents cannot connect", c.What,
					c.Leaf.NotAfter.UTC().Format(time.RFC3339)), renew)...)
		case v.Now.Before(c.Leaf.NotBefore):
			found = append(found,
				fault(fmt.Sprintf("the certificate of %s is not valid until %s, so agents cannot connect", c.What,
					c.Leaf.NotBefore.UTC().Format(time.RFC3339)),
					"check this host's clock; if the clock is correct, use the previous certificate until the new one is valid")...)
		case c.Leaf.NotAfter.Sub(v.Now) < soon:
			found = append(found,
				warning(fmt.Sprintf("the certificate of %s expires in %s", c.What,
					c.Leaf.NotAfter.Sub(v.Now).Round(time.Minute)), renew)...)
		}
	}
	return found
}
