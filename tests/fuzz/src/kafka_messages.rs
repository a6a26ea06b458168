//! Round-trips Kafka messages. Two bytes select the API and version; the rest is the message.

use bytes::Bytes;
use kafka_wire::{Api, ApiRequest, Form, RequestHeader, Visitor, Wire, WireReader, WireWriter};

/// One input.
pub fn run(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    let _ = RequestHeader::read(&mut WireReader::new(bytes.clone()));
    let [api, version, ..] = data else { return };
    let Some(api) = Api::ALL.get(usize::from(*api)) else {
        return;
    };
    let form = api.form((*version).into());
    api.visit(Messages(bytes.slice(2..), form));
}

/// Decodes the input as a request and as its response.
struct Messages(Bytes, Form);

impl Visitor for Messages {
    type Output = ();

    fn visit<R: ApiRequest>(self) {
        again::<R>(&self.0, self.1);
        again::<R::Response>(&self.0, self.1);
    }
}

fn again<M: Wire>(bytes: &Bytes, form: Form) {
    let Ok(message) = M::read_all(bytes.clone(), form) else {
        return;
    };
    let write = |message: &M| {
        let mut writer = WireWriter::default();
        message.write(&mut writer, form).expect("it was read");
        Bytes::from(writer.into_pieces().concat())
    };
    let written = write(&message);
    let read = M::read_all(written.clone(), form).expect("it was written");
    assert_eq!(write(&read), written);
}
