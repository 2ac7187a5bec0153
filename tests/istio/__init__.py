"""The generated manifests in a real Istio: istioctl, istiod and, where Envoy is installed, proxies."""
