package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/fairlead/fairlead/testenv/internal/prepare"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

// dockerSpec returns the process of a k3s control plane in a container. As in the full cluster, nodes are simulated, so
// deployed images need not exist and the container needs no privileges.
func (k *controlPlane) dockerSpec(log string) (process.Spec, error) {
	docker, err := exec.LookPath("docker")
	if err != nil {
		return process.Spec{}, err
	}
	port := strconv.Itoa(k.port)
	arguments := []string{
		docker, "run", "--rm", "--publish", loopback(k.port) + ":" + port, "--volume", k.dir + ":/output",
		"--env", "K3S_KUBECONFIG_OUTPUT=/output/" + filepath.Base(k.kubeconfig()),
		// The mark identifies the process as part of the environment even if the Docker client is killed.
		"--env", process.MarkVariable,
		prepare.K3sImage(), "server", "--disable-agent", "--https-listen-port=" + port, "--write-kubeconfig-mode=644",
		"--disable=traefik,servicelb,metrics-server,local-storage,coredns",
		// Simulated nodes do not renew their leases.
		"--kube-controller-manager-arg=node-monitor-grace-period=24h",
	}
	return process.Spec{Name: "kube", Dir: k.dir, Log: log, Args: arguments, Env: dockerEnvironment()}, nil
}

// dockerEnvironment returns the environment variables that configure the Docker client.
func dockerEnvironment() []string {
	var environment []string
	for _, variable := range []string{"DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CERT_PATH", "DOCKER_TLS_VERIFY",
		"HOME"} {
		if value, set := os.LookupEnv(variable); set {
			environment = append(environment, variable+"="+value)
		}
	}
	return environment
}

// nodeSimulatorSpec returns the process that simulates a cluster's nodes.
func nodeSimulatorSpec(name, program, kubeconfig, dir, log string) process.Spec {
	return process.Spec{
		Name: name, Dir: dir, Log: log, Args: []string{program, "--nodes-of=" + kubeconfig},
		// The simulator has no health endpoint. The caller waits for the nodes instead.
		Health: fmt.Sprintf("%s%s", kubeProbePrefix, kubeconfig),
	}
}
