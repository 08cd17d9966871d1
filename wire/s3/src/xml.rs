//! Reads the small XML documents of S3 and STS. Names match in any namespace.

use roxmltree::{Document, Node};

/// Reads a document whose root has this name. `None` for anything else, such as half a document.
pub(crate) fn read<T>(
    body: &[u8],
    root: &str,
    read: impl FnOnce(Node<'_, '_>) -> Option<T>,
) -> Option<T> {
    // A slow answer begins with white space, which keeps the connection open. XML forbids that
    // before its declaration.
    let document = Document::parse(str::from_utf8(body).ok()?.trim_start()).ok()?;
    Some(document.root_element())
        .filter(|node| node.tag_name().name() == root)
        .and_then(read)
}

pub(crate) fn children<'a, 'input>(
    node: Node<'a, 'input>,
    name: &'a str,
) -> impl Iterator<Item = Node<'a, 'input>> {
    node.children()
        .filter(move |child| child.tag_name().name() == name)
}

/// The text of the first element with this name, at any depth. `None` if it is empty.
pub(crate) fn text<'a>(node: Node<'a, '_>, name: &str) -> Option<&'a str> {
    node.descendants()
        .find(|one| one.tag_name().name() == name)?
        .text()
}

pub(crate) fn escape(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}
