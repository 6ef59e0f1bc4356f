package plugin

import (
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// These constants limit the text that the bridge keeps from a plugin's self-check.
const (
	maxSelfCheckWarnings  = 10
	maxSelfCheckTextBytes = 1024
)

// selfCheckTracker keeps the worst unexpired self-check, because several Clouddrivers can share a bridge.
type selfCheckTracker struct {
	mu        sync.Mutex
	result    *clouddriverv1.SelfCheck
	expiresAt time.Time
	// latest is the last self-check, which applies after a worse one has expired.
	latest          *clouddriverv1.SelfCheck
	latestExpiresAt time.Time
}

// record stores a plugin's self-check. It ignores nil, which older plugins send.
func (t *selfCheckTracker) record(reported *clouddriverv1.SelfCheck, now time.Time) {
	if reported == nil {
		return
	}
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
	t.mu.Lock()
	defer t.mu.Unlock()
	t.latest, t.latestExpiresAt = result, now.Add(statusReportTTL)
	if selfCheckSeverity(result) >= selfCheckSeverity(t.result) || !now.Before(t.expiresAt) {
		t.result, t.expiresAt = result, now.Add(statusReportTTL)
	}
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

// SelfCheck returns the worst self-check of the connected plugins, or nil if no plugin has reported one recently. The
// caller must not modify the result.
func (s *Server) SelfCheck() *clouddriverv1.SelfCheck {
	s.selfCheck.mu.Lock()
	defer s.selfCheck.mu.Unlock()
	switch now := time.Now(); {
	case now.Before(s.selfCheck.expiresAt):
		return s.selfCheck.result
	case now.Before(s.selfCheck.latestExpiresAt):
		return s.selfCheck.latest
	}
	return nil
}
