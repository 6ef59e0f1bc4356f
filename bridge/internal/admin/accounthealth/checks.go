package accounthealth

import (
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// These are the doctor's checks whose findings an account carries.
const (
	CheckWork     = "accounts-work"
	CheckWritable = "accounts-writable"
)

// IsOutcome reports whether an account's finding is the result of one of the doctor's checks. The other findings
// explain the account's state.
func IsOutcome(f *adminv1.Finding) bool { return strings.HasPrefix(f.GetCheck(), "accounts-") }

// IsDegrading reports whether the result of a check makes its account degraded. An unstable agent is a warning, as a
// disconnected agent is, but its account is not healthy either.
func IsDegrading(f problem.Finding) bool {
	return f.Level == problem.Fault || f.Code == reasoncode.AgentUnstable
}
