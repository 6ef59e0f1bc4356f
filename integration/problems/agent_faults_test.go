package problems

import (
	"bytes"
	"os"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// ownAgent returns an agent without a pod, whose account is removed at the end of the row.
func (c *testCase) ownAgent() *agent {
	c.account = "team-" + c.id
	c.t.Cleanup(func() { c.removeAccount(c.t, c.account) })
	return c.newAgent(c.t, "agent-"+c.id, c.account, 0)
}

// joinedAgent is like ownAgent, but the account works.
func (c *testCase) joinedAgent() *agent {
	a := c.ownAgent()
	a.join()
	return a
}

// joinWithSetting starts an agent whose account has a wrong setting from the beginning.
func joinWithSetting(a *agent, name string, wrong any) fault {
	right := a.account[name]
	return fault{
		inject: func() {
			a.account[name] = wrong
			a.startPod()
		},
		repair: func() {
			if a.account[name] = right; right == nil {
				delete(a.account, name)
			}
			a.reload()
		},
	}
}

func agentStopped(c *testCase) fault {
	a := c.joinedAgent()
	return fault{inject: a.newestPod().stop, repair: a.rollOut}
}

func agentConfigInvalid(c *testCase) fault {
	a := c.joinedAgent()
	return fault{subject: a.name, repair: a.reload,
		inject: func() { writeFile(c.t, a.newestPod().configFile, []byte("kubernetes: [")) }}
}

func badAccountDuringRollout(c *testCase) fault {
	c.t.Cleanup(func() { c.removeAccount(c.t, c.account+"-extra") })
	a := c.joinedAgent()
	return fault{
		inject: func() {
			section(a.config, "kubernetes")["accounts"] = []object{a.account,
				{"name": c.account + "-extra", "kubeconfigFile": a.file("absent")}}
			a.rollOut()
		},
		repair: func() {
			section(a.config, "kubernetes")["accounts"] = []object{a.account}
			a.reload()
		},
	}
}

// rejoin does what applying a new output of "fairlead agent join" does.
func (a *agent) rejoin() {
	a.createIdentitySecret()
	a.createToken()
	a.rollOut()
}

func tokenRevoked(c *testCase) fault {
	a := c.joinedAgent()
	return fault{inject: func() { c.run(c.t, "token", "revoke", a.tokenID) }, repair: a.rejoin}
}

func identitySecretLost(c *testCase) fault {
	a := c.joinedAgent()
	return fault{subject: a.name, repair: a.rejoin, inject: func() {
		must.NoError(c.t, a.kube.CoreV1().Secrets("default").Delete(c.t.Context(), a.name, metav1.DeleteOptions{}))
	}}
}

func agentCertificateExpiring(c *testCase) fault {
	a := c.ownAgent()
	delete(section(a.config, "clouddriver"), "auth")
	issue := func(remaining time.Duration) {
		section(a.config, "clouddriver", "tls")["clientCertFile"] = c.companyCA.issue(c.t, a.file("tls.pem"), a.name,
			remaining)
	}
	return fault{subject: a.name, repair: func() { issue(certificateTTL - day) }, inject: func() {
		issue(2 * day)
		a.join()
	}}
}

func accountSettingInvalid(c *testCase) fault {
	return joinWithSetting(c.ownAgent(), "namespaces", object{"name": "default"})
}

// accountNotListed uses a naming strategy that only a Clouddriver plugin could provide.
func accountNotListed(c *testCase) fault {
	return joinWithSetting(c.ownAgent(), "namingStrategy", "companyNames")
}

func accountNameConflict(c *testCase) fault {
	c.joinedAgent()
	other := c.newAgent(c.t, "other-"+c.id, c.account, 1)
	return fault{inject: other.startPod, repair: func() { other.newestPod().stop() }}
}

func rolesWithoutFiat(c *testCase) fault {
	return joinWithSetting(c.ownAgent(), "permissions", testenv.DefaultPermissions())
}

func readWithoutWrite(c *testCase) fault {
	return joinWithSetting(c.ownAgent(), "permissions", testenv.Permissions{Read: []string{testenv.DevRole}})
}

// apiServerDown closes the account's own endpoint of the API server, which other rows still need.
func apiServerDown(c *testCase) fault {
	a, address := c.ownAgent(), freeAddress(c.t)
	listen := func() *faultnet.Proxy {
		endpoint, err := faultnet.Listen(address, a.apiServer)
		must.NoError(c.t, err)
		c.t.Cleanup(endpoint.Close)
		return endpoint
	}
	endpoint, file := listen(), a.file("kubeconfig")
	writeFile(c.t, file, bytes.ReplaceAll(readFile(c.t, file), []byte(a.apiServer), []byte(address)))
	a.join()
	return fault{inject: endpoint.Close, repair: func() { listen() }}
}

// credentialsRejected deletes the account's service account. The API server does not close the open watches.
func credentialsRejected(c *testCase) fault {
	a := c.joinedAgent()
	return fault{repair: a.createKubeconfig, inject: func() {
		must.NoError(c.t, a.kube.CoreV1().ServiceAccounts(metav1.NamespaceSystem).Delete(c.t.Context(), a.name,
			metav1.DeleteOptions{}))
	}}
}

func kubeconfigMissing(c *testCase) fault {
	a := c.ownAgent()
	return fault{repair: a.createKubeconfig, inject: func() {
		must.NoError(c.t, os.Remove(a.file("kubeconfig")))
		a.startPod()
	}}
}
