package compat

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// A 0.5.0 bridge neither writes nor reads the change log. The waits are shorter than the interval of full comparisons.
func TestMixedBridges_SeeEachOthersRevocations(t *testing.T) {
	released, current, dir := buildRelease(t, "0.5.0"), testenv.Programs(t), t.TempDir()
	must.NoError(t, testenv.ReplaceSymlink(current[testenv.BridgeProgram], dir, testenv.BridgeProgram))
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, WithoutKubectl: true, Cluster: testenv.EmbeddedCluster, Bridges: 2,
		Programs: map[string]string{testenv.BridgeProgram: filepath.Join(dir, testenv.BridgeProgram)},
	})
	admin := func(bridge int) user {
		return user{current[testenv.CLIProgram], env.Bridges[bridge].Admin, env.Bridges[bridge].AdminTokenFile}
	}
	restartSecond := func(programs map[string]string) {
		must.NoError(t, testenv.ReplaceSymlink(programs[testenv.BridgeProgram], dir, testenv.BridgeProgram))
		must.NoError(t, env.Restart(must.Context(t, commandTimeout), "bridge", 1, false))
	}
	expectRevocation := func(from, to int, afterRevocation func()) {
		created := admin(from).createToken(t, "--role viewer")
		viewer := admin(to)
		viewer.tokenFile = created.File
		viewer.run(t, "", "account list")
		// A revocation makes the bridge refresh its tokens, so that it no longer needs to confirm the lookup above.
		admin(to).run(t, "", "token revoke "+admin(to).createToken(t, "--accounts unused").ID)

		admin(from).run(t, "", "token revoke "+created.ID)
		afterRevocation()
		must.Eventually(t, 45*time.Second, "the other bridge rejects the token", func() bool {
			_, err := viewer.try(t.Context(), "", "account list")
			return err != nil
		})
		admin(to).run(t, "", "account list") // The bridge still accepts other tokens.
	}

	restartSecond(released)
	expectRevocation(1, 0, func() {})
	expectRevocation(0, 1, func() {})
	expectRevocation(1, 0, func() { restartSecond(current) })
}
