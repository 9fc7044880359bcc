// Package console tests the web console in a headless Chromium, with real replicas and Envoys.
package console
