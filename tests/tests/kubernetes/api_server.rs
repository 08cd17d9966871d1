//! A real API server accepts the manifest, also in a namespace with the strictest security
//! standard.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Stdio};

use serde_json::json;
use weir_tests::flink::commands::outcome;
use weir_tests::host::says;
use weir_tests::project::Project;

use super::{manifest, object, script};

/// The server ends when this is dropped.
struct ApiServer {
    script: Child,
    kubeconfig: String,
}

impl ApiServer {
    fn start() -> Self {
        let mut command = script();
        command.arg("serve");
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut script = command.spawn().unwrap();
        let mut printed = BufReader::new(script.stdout.take().unwrap()).lines();
        let kubeconfig = printed.next().expect("the script's message says why");
        Self {
            script,
            kubeconfig: kubeconfig.unwrap(),
        }
    }

    /// Runs kubectl in the namespace `pipelines`. A warning of the server counts as an error.
    fn kubectl(&self, arguments: &[&str]) -> anyhow::Result<String> {
        let mut command = script();
        command.args(["kubectl", &self.kubeconfig]);
        command.args(["--namespace=pipelines", "--warnings-as-errors"]);
        outcome(command.args(arguments))
    }
}

impl Drop for ApiServer {
    fn drop(&mut self) {
        // This closes the script's input first, which stops the server.
        let _ = self.script.wait();
    }
}

#[test]
fn the_manifest_and_its_pod_pass_the_restricted_security_standard() {
    let server = ApiServer::start();
    let succeeds = |arguments: &[&str]| server.kubectl(arguments).unwrap();
    succeeds(&["create", "namespace", "pipelines"]);
    let restricted = "pod-security.kubernetes.io/enforce=restricted";
    succeeds(&["label", "namespace", "pipelines", restricted]);

    let manifest = manifest().display().to_string();
    let applied = succeeds(&["apply", "--validate=strict", "--filename", &manifest]);
    assert_eq!(applied.matches("/weir created").count(), 3, "{applied}");

    // The server has no controller that would create the pods of the Deployment.
    let project = Project::default();
    let create = |pod: &serde_json::Value| {
        let file = project.write("pod.json", pod.to_string());
        server.kubectl(&["create", "--filename", file.to_str().unwrap()])
    };
    let spec = &object("Deployment")["spec"]["template"]["spec"];
    let mut pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "generateName": "weir-" }, "spec": spec,
    });
    create(&pod).unwrap();
    pod["spec"]["securityContext"]["runAsNonRoot"] = false.into();
    let refusal = create(&pod).unwrap_err().to_string();
    says(&refusal, &["violates PodSecurity"]);
}
