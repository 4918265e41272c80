// The browser tests. Those whose name starts with "quick" run in CI.
import "./suites/accessibility.js";
import "./suites/session.js";
import "./suites/logins.js";
import "./suites/secrets.js";
import "./suites/secrecy.js";
import "./suites/approvals.js";
import "./suites/access.js";
import "./suites/identity.js";
import "./suites/operations.js";
import "./suites/pipelines.js";
import "./suites/stores.js";
import "./suites/audit.js";
import "./suites/protection.js";
import "./suites/posture.js";
import "./suites/speed.js";
import "./suites/examples.js";
import "./suites/three-nodes.js";
