// SPDX-License-Identifier: Apache-2.0

// Package keycloak follows the manual's steps for single sign-on with a real Keycloak and a headless Chromium.
package keycloak
