package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
)

const mediaTypePrefix = "application/vnd.oci.image."

// busyboxLayer returns an image layer with busybox and its applets.
func busyboxLayer() ([]byte, error) {
	list := exec.Command("busybox", "--list")
	applets, err := list.Output()
	if err != nil {
		return nil, err
	}
	program, err := os.ReadFile(list.Path)
	if err != nil {
		return nil, err
	}
	var layer bytes.Buffer
	archive := tar.NewWriter(&layer)
	headers := []tar.Header{{Name: "tmp/", Mode: 0o1777}, {Name: "bin/", Mode: 0o755}}
	for _, applet := range strings.Fields(string(applets)) {
		if applet != "busybox" {
			headers = append(headers, tar.Header{Name: "bin/" + applet, Typeflag: tar.TypeSymlink, Linkname: "busybox"})
		}
	}
	for _, header := range append(headers, tar.Header{Name: "bin/busybox", Mode: 0o755, Size: int64(len(program))}) {
		if err := archive.WriteHeader(&header); err != nil {
			return nil, err
		}
	}
	_, err = archive.Write(program)
	err = errors.Join(err, archive.Close())
	return layer.Bytes(), err
}

// pushImage pushes an image with one layer as NAME:1.
func pushImage(registry, name string, layer []byte, command ...string) error {
	config, err := json.Marshal(map[string]any{
		"architecture": runtime.GOARCH, "os": "linux",
		"config": map[string]any{"Cmd": command, "Env": []string{"PATH=/usr/bin:/bin"}},
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{digest(layer)}},
	})
	if err != nil {
		return err
	}
	repository := "http://" + registry + "/v2/" + name
	for _, blob := range [][]byte{layer, config} {
		upload, err := send(http.MethodPost, repository+"/blobs/uploads/", "", nil)
		if err != nil {
			return err
		}
		upload += "&digest=" + digest(blob)
		if _, err := send(http.MethodPut, upload, "application/octet-stream", blob); err != nil {
			return err
		}
	}
	const manifestType = mediaTypePrefix + "manifest.v1+json"
	manifest, err := json.Marshal(map[string]any{
		"schemaVersion": 2, "mediaType": manifestType,
		"config": descriptor("config.v1+json", config), "layers": []any{descriptor("layer.v1.tar", layer)},
	})
	if err != nil {
		return err
	}
	_, err = send(http.MethodPut, repository+"/manifests/1", manifestType, manifest)
	return err
}

func digest(blob []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(blob)) }

func descriptor(mediaType string, blob []byte) map[string]any {
	return map[string]any{"mediaType": mediaTypePrefix + mediaType, "digest": digest(blob), "size": len(blob)}
}

// send sends a request to the registry, and returns the Location header of the response.
func send(method, url, contentType string, body []byte) (string, error) {
	request, err := http.NewRequest(method, url, bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", contentType)
	response, err := (&http.Client{Timeout: startTimeout}).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return "", fmt.Errorf("%s %s: %s", method, url, response.Status)
	}
	return response.Header.Get("Location"), nil
}
