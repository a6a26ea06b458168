"""The command `secure` in the drivers that are written in Python."""

import logging
import ssl

FAILURE_SIGNS = ["SaslAuthenticationFailed", "CERTIFICATE_VERIFY_FAILED"]


def for_librdkafka(ca, certificate, key, mechanism, user, secret):
    """Its properties. An OAUTHBEARER token needs a callback as well."""
    settings = {
        "security.protocol": "sasl_ssl" if mechanism else "ssl",
        "ssl.ca.location": ca,
        "ssl.certificate.location": certificate,
        "ssl.key.location": key,
        "sasl.mechanism": mechanism,
    }
    if mechanism != "OAUTHBEARER":
        settings |= {"sasl.username": user, "sasl.password": secret}
    return {name: value for name, value in settings.items() if value is not None}


def for_pure_python(token_provider, ca, certificate, key, mechanism, user, secret):
    """The keyword arguments that kafka-python and aiokafka share. `token_provider` is the client's class for a token."""
    context = ssl.create_default_context(cafile=ca)
    if certificate:
        context.load_cert_chain(certificate, key)
    if not mechanism:
        return {"security_protocol": "SSL", "ssl_context": context}
    settings = {"security_protocol": "SASL_SSL", "ssl_context": context, "sasl_mechanism": mechanism}
    if mechanism == "OAUTHBEARER":
        return settings | {"sasl_oauth_token_provider": token_provider(secret)}
    return settings | {"sasl_plain_username": user, "sasl_plain_password": secret}


def raise_logged_failures(logger, beginning):
    """kafka-python and aiokafka only log a failed login or handshake. This raises it from the call that logs it.

    `beginning` selects the log message of the bootstrap, whose exceptions reach the application."""

    def check(entry):
        for error in entry.args if str(entry.msg).startswith(beginning) else []:
            if isinstance(error, Exception) and any(sign in str(error) for sign in FAILURE_SIGNS):
                raise error
        return True

    logging.getLogger(logger).addFilter(check)
