// SPDX-License-Identifier: Apache-2.0
// Usage: node pages.cjs PORT PATH...
// Serves each path as a route of Express with its default settings. The answer names the route.
const app = require("express")();
const [port, ...paths] = process.argv.slice(2);
for (const path of paths) app.all(path.replaceAll(":", "\\:"), (_, response) => response.send(path));
app.listen(Number(port), "127.0.0.1");
