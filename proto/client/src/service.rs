//! The macro that generates a service's client, with one method per unary or streaming RPC.
//!
//! `proto/build/service_macros.rs` writes its input.

macro_rules! service {
    (
        $(#[$attribute:meta])* $name:ident as $module:ident::$generated:ident, raw $raw:ident;
        calls { $( $(#[$doc:meta])* $method:ident($request:ident) -> $response:ident; )* }
        streams { $( $(#[$stream_doc:meta])* $stream:ident($stream_request:ident) -> $stream_response:ident; )* }
    ) => {
        use v1::$module::$generated;

        $(#[$attribute])*
        #[derive(Clone, Copy, Debug)]
        pub struct $name<'a>(pub(crate) &'a Client);

        impl Client {
            $(#[$attribute])*
            #[must_use]
            pub fn $raw(&self) -> $name<'_> {
                $name(self)
            }
        }

        impl $name<'_> {
            $(
                $(#[$doc])*
                ///
                /// # Errors
                /// When the cluster refuses, or nobody answers in time.
                pub async fn $method(&self, request: v1::$request) -> Result<v1::$response, ClientError> {
                    if let Some(edit) = self.0.observed_edit(stringify!($generated), stringify!($method)) {
                        let mut answer = v1::$response::default();
                        let mut decode = |payload: &[u8]| prost::Message::merge(&mut answer, payload).is_ok();
                        edit.apply(prost::Message::encode_to_vec(&request), &mut decode).await?;
                        return Ok(answer);
                    }
                    let send = |service, request| async move { $raw(service).$method(request).await };
                    self.0.call(request, send).await
                }
            )*
            $(
                $(#[$stream_doc])*
                ///
                /// # Errors
                /// When the cluster refuses, or nobody answers in time. A stream that breaks later says so in its last item.
                pub async fn $stream(&self, request: v1::$stream_request) -> Result<Answers<v1::$stream_response>, ClientError> {
                    let send = |service, request| async move { $raw(service).$stream(request).await };
                    self.0.open(|| request.clone(), send).await.map(Answers::new)
                }
            )*

            /// The generated client on the connection that the next call would use, without retries.
            #[must_use]
            pub fn raw(&self) -> $generated<Service> {
                $generated::new(self.0.service())
                    .max_encoding_message_size(ENCODED_BYTES_MAX)
                    .max_decoding_message_size(DECODED_BYTES_MAX)
            }
        }

        fn $raw(service: $crate::client::GrpcService) -> $generated<$crate::client::GrpcService> {
            $generated::new(service).max_encoding_message_size(ENCODED_BYTES_MAX).max_decoding_message_size(DECODED_BYTES_MAX)
        }
    };
}

pub(crate) use service;
