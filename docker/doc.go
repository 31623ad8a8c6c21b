// Package docker holds the deployment files: the image, the Compose stack, the Helm
// chart, the Kubernetes manifests and the systemd units. Their tests are in internal/tests.
//
// It may import every folder except cmd and scripts.
package docker
