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

// dockerSpec is the control plane of k3s in a container. Its nodes are played, as those of the full cluster are: images
// of what is deployed need not exist, and the container needs no privileges.
func (k *controlPlane) dockerSpec(log string) (process.Spec, error) {
	docker, err := exec.LookPath("docker")
	if err != nil {
		return process.Spec{}, err
	}
	port := strconv.Itoa(k.port)
	arguments := []string{
		docker, "run", "--rm", "--publish", loopback(k.port) + ":" + port, "--volume", k.dir + ":/output",
		"--env", "K3S_KUBECONFIG_OUTPUT=/output/" + filepath.Base(k.kubeconfig()),
		// By it the process is known as one of the environment's, if the client is killed.
		"--env", process.MarkVariable,
		prepare.Image(), "server", "--disable-agent", "--https-listen-port=" + port, "--write-kubeconfig-mode=644",
		"--disable=traefik,servicelb,metrics-server,local-storage,coredns",
		// Nobody renews the leases of nodes that are played.
		"--kube-controller-manager-arg=node-monitor-grace-period=24h",
	}
	return process.Spec{Name: "kube", Dir: k.dir, Log: log, Args: arguments, Env: dockerEnvironment()}, nil
}

// dockerEnvironment is what Docker's client is told by.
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

// nodesSpec plays the nodes of a cluster.
func nodeSimulatorSpec(name, program, kubeconfig, dir, log string) process.Spec {
	return process.Spec{
		Name: name, Dir: dir, Log: log, Args: []string{program, "--nodes-of=" + kubeconfig},
		// It has nothing to say but by what it does; the nodes are awaited.
		Health: fmt.Sprintf("%s%s", kubeProbePrefix, kubeconfig),
	}
}
