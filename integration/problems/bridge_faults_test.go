package problems

import (
	"context"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// Most of these faults affect only the second replica, so the first bridge must learn about them.
const (
	faultyReplica = 1
	faultyBridge  = "bridge-1"
)

func (c *testCase) bridgeConfigFile(n int) string {
	return filepath.Join(filepath.Dir(c.env.Bridges[n].AdminTokenFile), "fairlead-bridge.yml")
}

func (c *testCase) stop(component string, n int) {
	must.NoError(c.t, c.env.Stop(context.Background(), component, n, false))
}

func (c *testCase) start(component string, n int) {
	must.NoError(c.t, c.env.Start(context.Background(), component, n))
}

// restartWith returns a fault that restarts the bridge with a changed configuration.
func (c *testCase) restartWith(edit func(config object)) fault {
	var restore func()
	return fault{
		subject: faultyBridge,
		inject: func() {
			c.stop("bridge", faultyReplica)
			restore = editYAML(c.t, c.bridgeConfigFile(faultyReplica), edit)
			c.start("bridge", faultyReplica)
		},
		repair: func() {
			c.stop("bridge", faultyReplica)
			restore()
			c.start("bridge", faultyReplica)
		},
	}
}

func bridgeConfigInvalid(c *testCase) fault {
	file := c.bridgeConfigFile(faultyReplica)
	original := readFile(c.t, file)
	return fault{subject: faultyBridge, inject: func() { writeFile(c.t, file, []byte("accounts: [")) },
		repair: func() { writeFile(c.t, file, original) }}
}

func bridgeCertificateExpiring(c *testCase) fault {
	file := c.companyCA.issue(c.t, filepath.Join(c.env.Dir(), "tls.pem"), "bridges.example.com", 2*day)
	f := c.restartWith(func(config object) {
		tls := section(config, "agents", "tls")
		tls["certFile"], tls["keyFile"], tls["caFile"] = file, file, c.companyCA.file
	})
	c.t.Cleanup(f.repair)
	f.repair = func() { c.companyCA.issue(c.t, file, "bridges.example.com", certificateTTL-day) }
	return f
}

// peerPortBlocked drops all data, as a new NetworkPolicy does.
func peerPortBlocked(c *testCase) fault {
	address := freeAddress(c.t)
	firewall := faultnet.Start(c.t, address)
	setup := c.restartWith(func(config object) {
		config["peers"] = object{"address": address, "advertise": firewall.Address()}
	})
	setup.inject()
	c.t.Cleanup(setup.repair)
	must.Eventually(c.t, detectionTimeout, "the other bridge connects", func() bool { return firewall.Accepted() > 0 })
	return fault{subject: faultyBridge, repair: func() { firewall.SetFaults(faultnet.Faults{}) },
		inject: func() { firewall.SetFaults(faultnet.Faults{DropUpstream: true, DropDownstream: true}) }}
}

func peerAddressWrong(c *testCase) fault {
	return c.restartWith(func(config object) { section(config, "peers")["advertise"] = freeAddress(c.t) })
}

func bridgeHung(c *testCase) fault {
	return fault{subject: faultyBridge, isBridgeDown: true,
		inject: func() { must.NoError(c.t, c.env.Pause("bridge", faultyReplica)) },
		repair: func() { must.NoError(c.t, c.env.Resume("bridge", faultyReplica)) }}
}

func bridgeKilled(c *testCase) fault {
	return fault{subject: faultyBridge, isBridgeDown: true,
		inject: func() { must.NoError(c.t, c.env.Stop(c.t.Context(), "bridge", faultyReplica, true)) },
		repair: func() { c.start("bridge", faultyReplica) }}
}

// pluginSecretWrong makes the bridge generate its secret on a volume that Clouddriver does not mount.
func pluginSecretWrong(c *testCase) fault {
	return c.restartWith(func(config object) {
		section(config, "plugin")["secretFile"] = filepath.Join(c.env.Dir(), "unshared")
	})
}

func clouddriverStopped(c *testCase) fault {
	return fault{subject: faultyBridge, inject: func() { c.stop("clouddriver", faultyReplica) },
		repair: func() { c.start("clouddriver", faultyReplica) }}
}

// pluginDisabled changes the profile of every replica and restarts the pods, so no bridge ever receives a call.
func pluginDisabled(c *testCase) fault {
	restartPods := func(enabled bool) {
		var starts errgroup.Group
		for n, name := range []string{"clouddriver", "clouddriver-1"} {
			c.stop("clouddriver", n)
			c.stop("bridge", n)
			editYAML(c.t, filepath.Join(c.env.Dir(), name, "config", "clouddriver.yml"), func(config object) {
				section(config, "spinnaker", "extensibility", "plugins", "Fairlead.Bridge")["enabled"] = enabled
			})
			c.start("bridge", n)
			starts.Go(func() error { return c.env.Start(c.t.Context(), "clouddriver", n) })
		}
		must.NoError(c.t, starts.Wait())
	}
	return fault{subject: "plugin", inject: func() { restartPods(false) }, repair: func() { restartPods(true) }}
}

// databaseProxySidecar runs each bridge in its own network, with the default peer address and with the database on
// loopback. That setup needs no repair.
func databaseProxySidecar(c *testCase) fault {
	pods := testenv.NewPodNetworks(c.t, [2]string{"10.244.0.10/24", "10.244.0.11/24"})
	return fault{repair: func() {}, inject: func() {
		for n, pod := range pods {
			restore := editYAML(c.t, c.bridgeConfigFile(n), func(config object) {
				section(config, "database")["dsn"] = c.env.MySQL.DSN // the address of the pod's proxy
			})
			c.t.Cleanup(func() {
				restore()
				c.start("bridge", n)
			})
			pod.MoveBridge(c.env, n)
		}
		c.expectDeployThroughEachReplica()
	}}
}

// expectDeployThroughEachReplica includes a pipeline whose bridge does not have the agent's session.
func (c *testCase) expectDeployThroughEachReplica() {
	defer c.route(0, 1)
	for _, clouddriver := range c.env.Clouddrivers {
		c.clouddriverService.SetTargets(hostOf(clouddriver.URL))
		c.clouddriverService.Reset()
		c.expectDeploy(mainAccount)
	}
}
