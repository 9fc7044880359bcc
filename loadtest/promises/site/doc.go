// Package site tests the manual's website, which `make site` builds, in a headless Chromium.
package site
