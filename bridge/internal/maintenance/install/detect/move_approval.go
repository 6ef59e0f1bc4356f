package detect

import "cmp"

// MoveApprovalEnvVar sets accounts.requireMoveApproval.
const MoveApprovalEnvVar = "FAIRLEAD_ACCOUNTS_REQUIRE_MOVE_APPROVAL"

// resolveMoveApproval makes a first install require approval for moves to another cluster. An upgrade keeps the
// installed value or its absence. The variable is omitted if it would override the bridge configuration.
func (b *BridgeSettings) resolveMoveApproval(s *sources, keyExists bool) {
	const setting = "Move approval"
	if configured := b.configuredMoveApproval(); configured != "" {
		s.RecordSetting(setting, configured, "accounts.requireMoveApproval in the bridge configuration")
		return
	}
	if installed, source, isUpgrade := s.installedVariable(MoveApprovalEnvVar); isUpgrade {
		b.MoveApproval = installed
		s.RecordSetting(setting, cmp.Or(installed, "false"), source)
		return
	}
	if s.cluster == nil && keyExists { // Offline, an existing key is the only sign of an upgrade.
		s.RecordDefault(setting, "false", "--bridge-config")
		s.Warn("The output lets accounts move to another cluster without approval, because the installed value " +
			"cannot be read offline. Set accounts.requireMoveApproval in --bridge-config.")
		return
	}
	b.MoveApproval = "true"
	s.RecordSetting(setting, b.MoveApproval, "the default of a first install")
}

func (b *BridgeSettings) configuredMoveApproval() string {
	return configuredValue(b.Config, "accounts", "requireMoveApproval")
}
