//! Checks AES-GCM-SIV against Project Wycheproof's test vectors, because the crate that implements it is unaudited.

use aes_gcm_siv::{AeadInOut as _, Aes256GcmSiv, KeyInit as _, Nonce, Tag};
use wycheproof::{TestResult, aead};

#[test]
fn every_wycheproof_vector_with_a_256_bit_key_gives_the_expected_result() {
    let vectors = aead::TestSet::load(aead::TestName::AesGcmSiv).expect("the vectors are part of the crate");
    let mut valid = 0;
    let mut refused = 0;
    for group in vectors.test_groups.iter().filter(|group| group.key_size == 256 && group.nonce_size == 96) {
        for test in &group.tests {
            let cipher = Aes256GcmSiv::new_from_slice(&test.key).expect("256 bits");
            let nonce: Nonce = test.nonce.as_ref().try_into().expect("96 bits");
            let tag: Tag = test.tag.as_ref().try_into().expect("128 bits");
            let mut bytes = test.ct.to_vec();
            let result = cipher.decrypt_inout_detached(&nonce, &test.aad, bytes.as_mut_slice().into(), &tag);
            if test.result == TestResult::Invalid {
                assert!(result.is_err(), "vector {} is invalid but was decrypted", test.tc_id);
                refused += 1;
                continue;
            }
            assert!(result.is_ok() && bytes == test.pt.to_vec(), "vector {} did not decrypt to its plaintext", test.tc_id);
            let mut encrypted = test.pt.to_vec();
            let computed_tag = cipher.encrypt_inout_detached(&nonce, &test.aad, encrypted.as_mut_slice().into()).expect("short");
            assert!(encrypted == test.ct.to_vec() && computed_tag == tag, "vector {} encrypts to different bytes", test.tc_id);
            valid += 1;
        }
    }
    assert!(valid >= 50 && refused >= 20, "only {valid} valid and {refused} invalid vectors were run");
    println!("wycheproof AES-256-GCM-SIV: {valid} valid vectors passed, {refused} invalid ones were rejected");
}
