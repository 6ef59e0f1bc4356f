package problems

import (
	"testing"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// row is one way to break an installation.
type row struct {
	name    string
	prepare func(*testCase) fault
	// code is the reason code of the expected problem. If it is empty, a pipeline must succeed despite the fault.
	code reasoncode.Code
	// cause is a pattern that the problem's text or fix must match.
	cause string
}

// isolatedRows affect only their own agent, account or group, so they run at the same time.
func isolatedRows() []row {
	return []row{
		{"vault sealed at first start", vaultSealedAtFirstStart, reasoncode.VaultSealed, "sealed"},
		{"vault wrong path", vaultWrongPath, reasoncode.SecretUnreadable, "clusters/typo"},
		{"vault wrong key", vaultWrongKey, reasoncode.SecretUnreadable, "kubecfg"},
		{"vault wrong policy", vaultWrongPolicy, reasoncode.SecretUnreadable, "permission denied"},
		{"vault sealed while agent is replaced", vaultSealedDuringRollout, "", ""},
		{"agent replaced with one bad account", badAccountDuringRollout, "", ""},
		{"agent stopped", agentStopped, reasoncode.Disconnected, "agent"},
		{"agent configuration invalid", agentConfigInvalid, reasoncode.InvalidConfiguration, "configuration"},
		{"agent token revoked", tokenRevoked, reasoncode.Revoked, "revoked"},
		{"agent identity Secret lost", identitySecretLost, reasoncode.Missing, "Secret"},
		{"agent certificate expiring", agentCertificateExpiring, reasoncode.Expiring, "certificate"},
		{"account setting invalid", accountSettingInvalid, reasoncode.InvalidConfiguration, "namespace"},
		{"account not listed by Clouddriver", accountNotListed, reasoncode.Missing, "Clouddriver"},
		{"account name used by another cluster", accountNameConflict, reasoncode.DeclarationRejected,
			"different cluster"},
		{"account roles without Fiat", rolesWithoutFiat, reasoncode.PermissionDenied, "Fiat"},
		{"account READ without WRITE", readWithoutWrite, reasoncode.PermissionDenied, `(?-i)WRITE`},
		{"cluster API server down", apiServerDown, reasoncode.Unreachable, "refused"},
		{"cluster credentials rejected", credentialsRejected, reasoncode.Unauthorized, "credentials"},
		{"cluster kubeconfig missing", kubeconfigMissing, reasoncode.InvalidConfiguration, "no such file"},
		{"group empty", groupEmpty, reasoncode.NoMembers, "no account"},
		{"account name used by a group", groupNameConflict, reasoncode.DeclarationRejected, "used by group"},
		{"group definition unreadable", groupDefinitionUnreadable, reasoncode.InvalidConfiguration, "definition"},
	}
}

// sharedRows affect the whole installation, so they run one at a time.
func sharedRows() []row {
	return []row{
		// The doctor of a concurrent row would find this fault for the status.
		{"group manifests unreadable", groupManifestsUnreadable, reasoncode.PreviousStateMissing, "decrypt"},
		{"bridge configuration invalid", bridgeConfigInvalid, reasoncode.InvalidConfiguration, "config check"},
		{"bridge certificate expiring", bridgeCertificateExpiring, reasoncode.Expiring, "certificate"},
		{"peer port blocked", peerPortBlocked, reasoncode.Unreachable, "port"},
		{"peer address wrong", peerAddressWrong, reasoncode.Unreachable, "peers.advertise"},
		{"bridge hung", bridgeHung, reasoncode.Unreachable, "stopped responding"},
		{"bridge killed", bridgeKilled, reasoncode.Unreachable, "not running"},
		{"plugin secret wrong", pluginSecretWrong, reasoncode.Unauthorized, "secret"},
		{"database proxy sidecar", databaseProxySidecar, "", ""},
		{"database read-only", databaseReadOnly, reasoncode.ReadOnly, "read.only"},
		{"database privileges revoked", databasePrivilegesRevoked, reasoncode.Forbidden, "privilege|grant"},
		{"database cache tables locked", cacheTablesLocked, reasoncode.CacheLagging, "lock"},
		{"cache table emptied", cacheTableEmptied, "", ""},
		{"cache row edited", cacheRowEdited, "", ""},
		{"cache column renamed", cacheColumnRenamed, reasoncode.DatabaseUnavailable, "body_hash"},
		{"cache omits a second spelling", applicationSpelledTwice, reasoncode.ResourcesOmitted, `(?-i)till.*Till`},
		{"database slow", databaseSlow, reasoncode.Degraded, "slow|latency"},
		{"database distant with a large release", databaseDistant, "", ""},
		{"database down", databaseDown, reasoncode.DatabaseUnavailable, ""},
		{"database disk full", databaseDiskFull, reasoncode.DatabaseUnavailable, "disk .* is full"},
		{"Clouddriver stopped", clouddriverStopped, reasoncode.Disconnected, "Clouddriver"},
		{"plugin disabled", pluginDisabled, reasoncode.Disconnected, "enabled"},
	}
}

func TestFaults(t *testing.T) {
	r := &runner{in: install(t, 0), reported: map[string]bool{}}
	r.expectNoProblems(t, detectionTimeout)
	r.runTogether(t, isolatedRows()...)
	for _, row := range clouddriverRows() {
		r.runTogether(t, row)
	}
	r.runTogether(t, accessRows()...)
	for _, row := range sharedRows() {
		r.runTogether(t, row)
	}
}
