package plugin

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/truncate"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// These constants limit the text that the bridge keeps from a plugin's self-check.
const (
	maxSelfCheckWarnings  = 10
	maxSelfCheckTextBytes = 1024
)

// limitSelfCheck returns the part of a plugin's self-check that the bridge keeps.
func limitSelfCheck(reported *clouddriverv1.SelfCheck) *clouddriverv1.SelfCheck {
	result := &clouddriverv1.SelfCheck{
		CommandsVerified: reported.GetCommandsVerified(),
		Process:          truncate.Bytes(reported.GetProcess(), maxReplicaBytes),
		FiatEnabled:      reported.FiatEnabled,
		MysqlOnlySyntax:  reported.MysqlOnlySyntax,
		ReadPath:         reported.GetReadPath(),
		ReadPathError:    truncate.Bytes(reported.GetReadPathError(), maxSelfCheckTextBytes),
		Cache:            truncate.Bytes(reported.GetCache(), maxSelfCheckTextBytes),
		Error:            truncate.Bytes(reported.GetError(), maxSelfCheckTextBytes),
	}
	if reported.OrcaError != nil {
		result.OrcaError = new(truncate.Bytes(reported.GetOrcaError(), maxSelfCheckTextBytes))
	}
	if reported.FiatError != nil {
		result.FiatError = new(truncate.Bytes(reported.GetFiatError(), maxSelfCheckTextBytes))
	}
	for _, warning := range reported.GetWarnings()[:min(len(reported.GetWarnings()), maxSelfCheckWarnings)] {
		result.Warnings = append(result.Warnings, truncate.Bytes(warning, maxSelfCheckTextBytes))
	}
	return result
}

// selfCheckSeverity ranks results. A check that has not run yet has the lowest rank.
func selfCheckSeverity(result *clouddriverv1.SelfCheck) int {
	switch {
	case result.GetError() != "":
		return 5
	case len(result.GetWarnings()) > 0:
		return 4
	case result.GetOrcaError() != "":
		return 3
	case result.GetReadPathError() != "":
		return 2
	case result.GetCommandsVerified():
		return 1
	}
	return 0
}

// SelfCheck returns the worst self-check of this bridge's Clouddrivers, or nil if there is none. The caller must not
// modify the result.
func (s *Server) SelfCheck() *clouddriverv1.SelfCheck {
	reports := s.listReports()
	if len(reports) == 0 {
		return nil
	}

	worst := slices.MaxFunc(reports, func(a, b clouddriverReport) int {
		bySeverity := selfCheckSeverity(a.selfCheck) - selfCheckSeverity(b.selfCheck)
		return cmp.Or(bySeverity, a.receivedAt.Compare(b.receivedAt))
	})
	if worst.isCurrent() {
		return worst.selfCheck
	}
	return withoutSuccesses(worst.selfCheck)
}

// withoutSuccesses returns what remains of the self-check of a Clouddriver that has stopped reporting.
func withoutSuccesses(last *clouddriverv1.SelfCheck) *clouddriverv1.SelfCheck {
	result := proto.CloneOf(last)
	result.CommandsVerified = false
	if result.GetReadPath() == clouddriverv1.ReadPath_READ_PATH_FAST {
		result.ReadPath = clouddriverv1.ReadPath_READ_PATH_UNSPECIFIED
	}
	if result.GetOrcaError() == "" {
		result.OrcaError = nil
	}
	if result.GetFiatError() == "" {
		result.FiatError = nil
	}
	return result
}
