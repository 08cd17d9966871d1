//! Reads a file of edition 2023 as proto3, because `protox` knows no editions. Of their features,
//! only the presence of fields matters to a reader.

use protox::Error;
use protox::file::File;
use protox::prost_reflect::prost_types::field_descriptor_proto::Label;
use protox::prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, UninterpretedOption,
};

/// Also takes proto2 and proto3.
pub(super) fn parse(path: &str, text: &str) -> Result<File, Error> {
    File::from_source(path, text).or_else(|error| {
        let mut file = File::from_source(path, &as_proto3(text).ok_or(error)?)?
            .file_descriptor_proto()
            .clone();
        file.source_code_info = None;
        let has_presence = Features::take(
            file.options
                .as_mut()
                .map(|options| &mut options.uninterpreted_option),
        )
        .presence()
        .unwrap_or(true);
        file.message_type
            .iter_mut()
            .for_each(|each| message(each, has_presence));
        file.extension
            .iter_mut()
            .for_each(|each| field(each, false));
        file.enum_type.iter_mut().for_each(enumeration);
        Ok(File::from_file_descriptor_proto(file))
    })
}

/// The parser refuses a default in proto3, so that travels as a feature.
fn as_proto3(text: &str) -> Option<String> {
    let is_edition = |statement: &&str| statement.replace([' ', '"', '\''], "") == "edition=2023";
    let statement = text.split([';', '\n']).find(is_edition)?;
    Some(
        text.replacen(statement, "syntax = 'proto3'", 1)
            .replace("[default", "[features.default")
            .replace(", default =", ", features.default ="),
    )
}

fn message(outer: &mut DescriptorProto, has_presence: bool) {
    Features::take(
        outer
            .options
            .as_mut()
            .map(|options| &mut options.uninterpreted_option),
    );
    outer
        .field
        .iter_mut()
        .chain(&mut outer.extension)
        .for_each(|each| field(each, has_presence));
    outer
        .nested_type
        .iter_mut()
        .for_each(|inner| message(inner, has_presence));
    outer.enum_type.iter_mut().for_each(enumeration);
}

fn enumeration(of: &mut EnumDescriptorProto) {
    Features::take(
        of.options
            .as_mut()
            .map(|options| &mut options.uninterpreted_option),
    );
}

fn field(field: &mut FieldDescriptorProto, has_presence: bool) {
    let features = Features::take(
        field
            .options
            .as_mut()
            .map(|options| &mut options.uninterpreted_option),
    );
    let is_single = field.label() != Label::Repeated && field.oneof_index.is_none();
    field.proto3_optional = Some(is_single && features.presence().unwrap_or(has_presence));
    field.default_value = features.text("default");
}

struct Features(Vec<UninterpretedOption>);

impl Features {
    /// Delimited messages stay among the options, so that the schema is refused.
    fn take(options: Option<&mut Vec<UninterpretedOption>>) -> Self {
        let is_feature = |option: &mut UninterpretedOption| {
            option
                .name
                .first()
                .is_some_and(|first| first.name_part == "features")
                && option.identifier_value() != "DELIMITED"
        };
        Self(
            options
                .map(|options| options.extract_if(.., is_feature).collect())
                .unwrap_or_default(),
        )
    }

    fn presence(&self) -> Option<bool> {
        self.text("field_presence")
            .map(|presence| presence != "IMPLICIT")
    }

    fn text(&self, name: &str) -> Option<String> {
        let option = self.0.iter().find(|option| {
            option
                .name
                .last()
                .is_some_and(|last| last.name_part == name)
        })?;
        let spellings = [
            option.identifier_value.clone(),
            option
                .string_value
                .as_ref()
                .map(|text| String::from_utf8_lossy(text).into_owned()),
            option.positive_int_value.map(|number| number.to_string()),
            option.negative_int_value.map(|number| number.to_string()),
            option.double_value.map(|number| number.to_string()),
        ];
        spellings.into_iter().flatten().next()
    }
}
