package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

const registryConfig = `version: 0.1
log: {level: warn}
storage: {filesystem: {rootdirectory: /var/lib/registry}}
http: {addr: %q}
`

const cniConfig = `{"cniVersion": "1.0.0", "name": "node", "plugins": [{
  "type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": %q, "routes": [{"dst": %q}]}}]}
`

const containerdConfig = `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "%s/pause:1"
restrict_oom_score_adj = true # Lowering the score needs CAP_SYS_RESOURCE.
disable_apparmor = true
cni = {bin_dir = %q, conf_dir = %q}
registry = {config_path = %q}
`

const kubeletConfig = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: kube/ca.crt}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
protectKernelDefaults: true
failSwapOn: false
oomScoreAdj: 0
maxOpenFiles: %d
volumePluginDir: /var/lib/kubelet/volume-plugins
clusterDNS: [%s]
clusterDomain: cluster.local
resolvConf: ""
evictionHard: {nodefs.available: 1Gi}
imageGCHighThresholdPercent: 100
`

func (n node) writeConfig() error {
	var files syscall.Rlimit
	err := errors.Join(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files), os.Mkdir("cni", 0o755))
	for name, content := range map[string]string{
		"registry.yml":      fmt.Sprintf(registryConfig, n.registry()),
		"cni/node.conflist": fmt.Sprintf(cniConfig, podNetwork, serviceNetwork),
		"containerd.toml": fmt.Sprintf(containerdConfig, n.registry(), n.packages+"/usr/lib/cni", n.dir+"/cni",
			n.dir+"/hosts"),
		"kubelet.yml": fmt.Sprintf(kubeletConfig, files.Max, nodeIP),
	} {
		err = errors.Join(err, os.WriteFile(name, []byte(content), 0o644))
	}
	// The node's registry replaces the public ones, so that manifests can keep their image names.
	hosts := fmt.Appendf(nil, "server = %[1]q\n[host.%[1]q]\n", "http://"+n.registry())
	for _, host := range []string{n.registry(), "docker.io", "ghcr.io"} {
		dir := filepath.Join("hosts", host)
		err = errors.Join(err, os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "hosts.toml"), hosts, 0o644))
	}
	return err
}

// setUpPath makes the unpacked programs and libraries take precedence over the machine's.
func (n node) setUpPath() error {
	extensions, _ := filepath.Glob(n.packages + "/usr/lib/*/xtables")
	if len(extensions) == 0 {
		return fmt.Errorf("%s has no iptables extensions", n.packages)
	}
	err := os.Mkdir("bin", 0o755)
	for _, name := range []string{"iptables", "ip6tables"} {
		for _, suffix := range []string{"", "-save", "-restore"} {
			err = errors.Join(err, os.Symlink(n.packages+"/usr/sbin/xtables-legacy-multi", "bin/"+name+suffix))
		}
	}
	path := []string{n.dir + "/bin", n.packages + "/usr/bin", n.packages + "/usr/sbin", n.packages + "/bin", n.nodeBin,
		os.Getenv("PATH")}
	return errors.Join(err, os.Setenv("PATH", strings.Join(path, ":")), os.Setenv("XTABLES_LIBDIR", extensions[0]),
		os.Setenv("LD_LIBRARY_PATH", filepath.Dir(extensions[0])))
}
