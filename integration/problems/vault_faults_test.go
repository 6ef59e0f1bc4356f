package problems

import (
	"fmt"
	"net/http"
	"regexp"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// vaultAgent is an agent that reads its kubeconfig from its own Vault server.
type vaultAgent struct {
	*agent

	vault *testenv.VaultServer
}

func (c *testCase) vaultAgent() vaultAgent {
	v := vaultAgent{vault: testenv.Vault(c.t), agent: c.ownAgent()}
	v.post("secret/data/clusters/prod", object{
		"data": object{"kubeconfig": string(readFile(c.t, v.file("kubeconfig")))}})
	v.allow("clusters")
	token := section(v.post("auth/token/create", object{"policies": []string{"agent"}}), "auth")["client_token"]
	section(v.config, "secrets")["vault"] = object{
		"url": v.vault.TLSURL, "tls": object{"cacertFile": v.vault.CAFile}, "authMethod": "TOKEN",
		"tokenFile": writeFile(c.t, v.file("vault-token"), []byte(token.(string))),
	}
	v.account["kubeconfigFile"] = vaultReference("clusters/prod", "kubeconfig")
	return v
}

func vaultReference(path, key string) string {
	return "encryptedFile:vault!e:secret!p:" + path + "!k:" + key
}

func (v vaultAgent) post(path string, body object) object {
	v.t.Helper()
	response, err := v.vault.Call(v.t.Context(), http.MethodPost, path, body)
	must.NoError(v.t, err)
	return response
}

// allow lets the agent read only the secrets in a folder.
func (v vaultAgent) allow(folder string) {
	v.post("sys/policies/acl/agent", object{
		"policy": fmt.Sprintf(`path "secret/data/%s/*" { capabilities = ["read"] }`, folder)})
}

func (v vaultAgent) seal() { v.post("sys/seal", nil) }

func (v vaultAgent) unseal() {
	match := regexp.MustCompile(`Unseal Key: (\S+)`).FindSubmatch(readFile(v.t, v.vault.Log))
	if match == nil {
		v.t.Fatal("the test's Vault has not printed its unseal key")
	}
	v.post("sys/unseal", object{"key": string(match[1])})
}

func vaultWrongPath(c *testCase) fault {
	return joinWithSetting(c.vaultAgent().agent, "kubeconfigFile", vaultReference("clusters/typo", "kubeconfig"))
}

func vaultWrongKey(c *testCase) fault {
	return joinWithSetting(c.vaultAgent().agent, "kubeconfigFile", vaultReference("clusters/prod", "kubecfg"))
}

func vaultWrongPolicy(c *testCase) fault {
	v := c.vaultAgent()
	return fault{repair: func() { v.allow("clusters") }, inject: func() {
		v.allow("databases")
		v.startPod()
	}}
}

func vaultSealedAtFirstStart(c *testCase) fault {
	v := c.vaultAgent()
	return fault{repair: v.unseal, inject: func() {
		v.seal()
		v.startPod()
	}}
}

// vaultSealedDuringRollout stops the old pod if the new one becomes ready, which would disconnect the account.
func vaultSealedDuringRollout(c *testCase) fault {
	v := c.vaultAgent()
	v.join()
	return fault{
		inject: func() {
			v.seal()
			v.startPod()
			if err := v.finishRollout(detectionTimeout); err != nil {
				c.t.Log("the old pod keeps running", err)
			}
		},
		repair: func() {
			v.unseal()
			must.NoError(c.t, v.finishRollout(clearingTimeout))
		},
	}
}
