//! A sink whose description lists a handle format twice.

faithless_sink::export_sink!(super::describe);

fn describe() -> contract::types::Description {
    let mut description = faithless_sink::description("describe-unsound");
    description
        .handle_formats
        .extend(description.handle_formats.clone());
    description
}
